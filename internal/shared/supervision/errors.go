package supervision

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// ErrStopping is returned when the host is shutting down or has not started.
var ErrStopping = errors.New("the host is stopping or has not started")

// Exit codes of a program that hosts processes.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUnreachable = 69 // a broker cannot be reached
	ExitConfig      = 78 // the configuration or a broker's topology is wrong
)

// StopError is the error that Manager.Run returns.
type StopError struct {
	Code      int // exit code
	Processes []*ProcessError
}

// Error joins the errors of all processes.
func (e *StopError) Error() string {
	messages := slicex.Map(e.Processes, func(p *ProcessError) string { return p.Error() })
	return strings.Join(messages, "; ")
}

func (e *StopError) Unwrap() []error {
	return slicex.Map(e.Processes, func(p *ProcessError) error { return p })
}

// ProcessError reports why a process failed, or that its shutdown left jobs unsettled. Its
// text has passwords masked.
type ProcessError struct {
	Process string
	Err     error
}

// Error prefixes the process name unless the wrapped error already starts with it.
func (e *ProcessError) Error() string {
	name, text := "process "+e.Process, mask.URL(e.Err.Error())
	if strings.HasPrefix(text, name+": ") || strings.HasPrefix(text, name+" ") {
		return text
	}
	return name + ": " + text
}

func (e *ProcessError) Unwrap() error { return e.Err }

// CrashLoopError reports that consecutive crashes exceeded Restart.Limit.
type CrashLoopError struct {
	Crashes int
	Err     error // the error of the last crash
}

func (e *CrashLoopError) Error() string {
	return fmt.Sprintf("stopped after %d crashes in a row: %v", e.Crashes, e.Err)
}

func (e *CrashLoopError) Unwrap() error { return e.Err }

// GiveUpError reports that a process was not ready for Options.GiveUpAfter.
type GiveUpError struct {
	After  time.Duration
	Reason string
}

func (e *GiveUpError) Error() string {
	return fmt.Sprintf("gave up after %v: %s", e.After, errtext.OneLine(e.Reason))
}

// ExitCode maps an error from New or Manager.Run to an exit code.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if stop, ok := errors.AsType[*StopError](err); ok {
		return stop.Code
	}
	if setuperr.Is(err) {
		return ExitConfig
	}
	return ExitFailed
}

// UnknownProcessError reports that the host has no process with that name.
type UnknownProcessError struct{ Name string }

func (e *UnknownProcessError) Error() string { return "this host has no process named " + e.Name }
