package consumertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
)

// Outcome says how a job or one of its attempts ended.
type Outcome = core.Outcome

// The outcomes. Only an [Attempt] can be Retried, Deferred or Yielded.
const (
	Succeeded = core.OutcomeSuccess
	Dead      = core.OutcomeDead
	Discarded = core.OutcomeDiscarded
	Retried   = core.OutcomeRequeued
	Deferred  = core.OutcomeDeferred
	Yielded   = core.OutcomeReleased
)

// Result describes the job of a [Run].
type Result struct {
	Outcome Outcome
	// Reason is that of a dead letter, such as "failed", "exhausted" or "unregistered".
	Reason string
	// Err is the error of the last attempt, for errors.Is.
	Err error
	// Attempts has one entry for each run of the handler.
	Attempts []Attempt
	// Checkpoint is the job's last checkpoint, as JSON. It is nil if there is none.
	Checkpoint json.RawMessage
	// Published holds the jobs and workflows of all attempts.
	Published *Recorder
	// Subscribers has the result of each subscriber, if the job is an event of a topic. The other fields then describe
	// the first subscriber whose event is dead. Without one, they describe the first that has succeeded.
	Subscribers map[string]*Result
}

// sumUp fills in the result of an event from those of its subscribers.
func (r *Result) sumUp(subscribers []string) {
	for _, outcome := range []Outcome{Dead, Succeeded, Discarded} {
		for _, name := range subscribers {
			if own := *r.Subscribers[name]; own.Outcome == outcome {
				own.Subscribers = r.Subscribers
				*r = own
				return
			}
		}
	}
}

// Attempt is one run of a handler.
type Attempt struct {
	// Number is Job.Attempt. A deferral does not raise it.
	Number  int
	Outcome Outcome
	Err     error
	// Delay is how long production would wait before the next run, including jitter.
	Delay time.Duration
}

// String lists the outcome and the attempts, for failure messages.
func (r *Result) String() string {
	var b strings.Builder
	if len(r.Subscribers) > 0 {
		for _, name := range slices.Sorted(maps.Keys(r.Subscribers)) {
			fmt.Fprintf(&b, "%s: %s\n", name, r.Subscribers[name])
		}
		return strings.TrimSuffix(b.String(), "\n")
	}
	b.WriteString(string(r.Outcome))
	if r.Reason != "" {
		fmt.Fprintf(&b, " (%s)", r.Reason)
	}
	for _, a := range r.Attempts {
		fmt.Fprintf(&b, "\nattempt %d: %s", a.Number, a.Outcome)
		if a.Delay > 0 {
			fmt.Fprintf(&b, " for %s", a.Delay.Round(time.Millisecond))
		}
		if a.Err != nil {
			fmt.Fprintf(&b, ": %v", a.Err)
		}
	}
	if errors.Is(r.Err, consumer.ErrNotAStep) {
		b.WriteString("\nuse consumertest.RunStep for a step")
	}
	return b.String()
}
