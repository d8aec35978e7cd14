package main

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	// cleanLimit is the time limit of a test without a mutant.
	cleanLimit = 5 * time.Minute
	// A failure that takes lateMargin longer than a pass may come from a deadline inside the test.
	lateMargin = 2 * time.Second
)

var (
	errSurvived     = errors.New("the test passes with the mutant, is skipped or does not exist")
	errOtherFailure = errors.New("the test fails for another reason")
	// errNoVerdict marks a result that a busy machine can cause too.
	errNoVerdict = errors.New("no verdict")
)

// ending is how a run of a test has ended.
type ending string

const (
	passed   ending = "passed"
	failed   ending = "failed"
	timedOut ending = "timed out"
	// aborted means that the binary did not start or was killed, as for lack of memory.
	aborted ending = "was aborted"
)

// outcome is the result of one run of a test.
type outcome struct {
	ending ending
	took   time.Duration
	output string
	stacks string // A timeout prints those of all goroutines.
}

func (o outcome) String() string {
	return fmt.Sprintf("%s after %.1fs\n%s%s", o.ending, o.took.Seconds(), o.output, o.stacks)
}

// trial judges one mutant in one tier.
type trial struct {
	// clean and mutated run the test with a time limit.
	clean, mutated func(limit time.Duration) outcome
	says           string
	// alone is set if no other mutant is being built or tested.
	alone bool
}

// judge returns the run that has caught the mutant, or the reason why it is not caught.
//
// Load can make any test miss its time limit, or a deadline of its own. So a late failure counts only if the
// mutant runs alone, between two clean runs that pass in half of its time limit.
func (t trial) judge() (outcome, error) {
	before := t.clean(cleanLimit)
	if before.ending != passed {
		return outcome{}, fmt.Errorf("%w: without the mutant, the test %s", errNoVerdict, before)
	}
	limit := 3*before.took + 15*time.Second
	got := t.mutated(limit)
	if got.ending == passed {
		return outcome{}, errSurvived
	}
	// Such a text names the assertion that has failed, so no deadline is the cause.
	if got.ending == failed && t.says != "" && strings.Contains(got.output, t.says) {
		return got, nil
	}
	isLate := got.ending == timedOut || got.took > before.took+lateMargin
	mustRunAlone := isLate && !t.alone
	if mustRunAlone || got.ending == aborted {
		return outcome{}, fmt.Errorf("%w: the test %s", errNoVerdict, got)
	}
	if !strings.Contains(got.output, t.says) {
		return outcome{}, fmt.Errorf("%w: it does not say %q, and %s", errOtherFailure, t.says, got)
	}
	if !isLate {
		return got, nil
	}
	after := t.clean(limit / 2)
	if after.ending != passed {
		return outcome{}, fmt.Errorf("%w: the machine may be too busy, because without the mutant the test %s", errNoVerdict, after)
	}
	return got, nil
}
