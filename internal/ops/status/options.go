package status

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/feature/fleet"
)

// ignoredOptions has one problem for each process and cause, however many hosts report it.
func ignoredOptions(_ context.Context, f *facts) (problems []Problem, _ error) {
	// process_failing says so if the hosts cannot be read. An unchecked kind of its own would change the exit code
	// of a command that ignores the others by name.
	overview, _ := f.hosts()
	for _, h := range overview.Hosts {
		for _, option := range h.IgnoredOptions {
			problems = append(problems, ignoredOptionProblem(option))
		}
	}
	slices.SortStableFunc(problems, func(a, b Problem) int { return strings.Compare(a.key, b.key) })
	return slices.CompactFunc(problems, func(a, b Problem) bool { return a.key == b.key }), nil
}

func ignoredOptionProblem(o fleet.IgnoredOption) Problem {
	return Problem{
		Severity: Warning, Subject: o.Process, Processes: []string{o.Process},
		key:     fmt.Sprintf("%s:%08x", o.Process, crc32.ChecksumIEEE([]byte(o.Cause))),
		Message: fmt.Sprintf("in process %s, %s; one such job has the type %q", o.Process, o.Cause, o.Type),
		brief:   fmt.Sprintf("in process %s, an option of a job of type %q is ignored", o.Process, o.Type),
		Remedy:  o.Remedy, Page: page("processes"), Command: command("explain", "--process="+o.Process),
	}
}
