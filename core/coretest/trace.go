package coretest

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// Trace is the history of a job.
type Trace struct {
	// Attempts lists the runs in order. It is empty if the job never reached a handler.
	Attempts  []Attempt
	Outcome   core.Outcome     // how it ended: success, discarded or dead
	Dead      *core.DeadRecord // nil unless Outcome is OutcomeDead
	Published []*core.Job      // follow-up jobs, delayed ones last
	Took      time.Duration    // time from publishing to the job's end
}

// Attempt is one run of the handler.
type Attempt struct {
	Number  int           // the attempt number that the handler saw
	At      time.Duration // time since the job was published
	Cost    time.Duration // how long the handler ran
	Outcome core.Outcome  // "" = the worker died
	Error   string        // the error text that is stored and logged; "" = none
	Delay   time.Duration // time until the next run is due
	Crashed bool          // the worker died, see Config.CrashIn
}

// String formats the trace with one line per run, for test failure messages.
func (t *Trace) String() string {
	var b strings.Builder
	for _, r := range t.Attempts {
		fmt.Fprintf(&b, "%10v  attempt %d ran %v: ", r.At, r.Number, r.Cost)
		switch {
		case r.Crashed:
			b.WriteString("the worker died")
		case r.Error != "":
			fmt.Fprintf(&b, "%s, %s", r.Outcome, r.Error)
		default:
			b.WriteString(string(r.Outcome))
		}
		if r.Delay > 0 {
			fmt.Fprintf(&b, ", again in %v", r.Delay)
		}
		b.WriteByte('\n')
	}
	if t.Dead != nil {
		fmt.Fprintf(&b, "dead letter: %s, %s\n", t.Dead.Reason, t.Dead.Error)
	}
	return b.String()
}

// recording builds a Trace from engine events.
type recording struct {
	*Trace
	start time.Time
	end   chan struct{} // closed at the job's end

	mu      sync.Mutex
	running bool // the last run has not ended
}

func newRecording() *recording { return &recording{Trace: &Trace{}, end: make(chan struct{})} }

func (r *recording) listen(ev *core.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch ev.Kind {
	case eventkind.Started:
		r.Attempts = append(r.Attempts, Attempt{Number: ev.Job.Attempt, At: ev.Time.Sub(r.start)})
		r.running = true
	case eventkind.Finished:
		r.finished(ev)
	}
}

func (r *recording) finished(ev *core.Event) {
	if r.running {
		last := &r.Attempts[len(r.Attempts)-1]
		last.Cost = ev.Cost
		last.Outcome = ev.Outcome
		last.Error = ev.ErrText
		last.Delay = ev.Delay
		r.running = false
	}
	switch ev.Outcome {
	case core.OutcomeSuccess, core.OutcomeDiscarded, core.OutcomeDead:
		r.Outcome = ev.Outcome
		r.Took = ev.Time.Sub(r.start)
		close(r.end)
	}
}

// died ends the last run without a result.
func (r *recording) died() {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := &r.Attempts[len(r.Attempts)-1]
	last.Cost = time.Since(r.start) - last.At
	last.Crashed = true
	r.running = false
}

func (r *recording) ended() bool { return notify.IsClosed(r.end) }
