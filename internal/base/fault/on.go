//go:build faults

package fault

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// script parses CONSUMER_FAULTS when the first point is reached.
var script = sync.OnceValue(func() *Script {
	s, err := Parse(os.Getenv("CONSUMER_FAULTS"))
	if err != nil {
		panic(err)
	}
	return s
})

// At runs the actions that CONSUMER_FAULTS lists for this pass of p, in order, and logs each to
// stderr. kill sends SIGKILL to the program, stall sleeps, and fail returns an error that the
// caller must treat as a failure of its step.
func At(p Point) error {
	pass, actions := script().pass(p)
	for _, a := range actions {
		fmt.Fprintf(os.Stderr, "fault: %s pass %d: %s\n", p, pass, a.kind)
		switch a.kind {
		case kindKill:
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {} // nothing may run past the point while the signal is pending
		case kindStall:
			time.Sleep(a.stall)
		case kindFail:
			return fmt.Errorf("fault at %s, pass %d", p, pass)
		}
	}
	return nil
}
