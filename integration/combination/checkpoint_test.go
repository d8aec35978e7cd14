package combination

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
)

// parts is the number of checkpoints in the work of one attempt.
const parts = 3

// yielded is the result of a handler that has been told to yield. Its run counts as interrupted.
const yielded = "YIELD"

// progress is the checkpoint of a job.
type progress struct {
	Owner string
	Parts int // of all attempts together
}

// checkpoints is what a run has seen of its job's checkpoint.
type checkpoints struct {
	Loaded  progress
	Saved   int // Parts at its end
	Yielded bool
}

func (s script) owner() string { return fmt.Sprint(s.Serial, s.Step) }

// addCheckpoints makes most jobs save.
func (s *scenario) addCheckpoints(r *rand.Rand) {
	for _, next := range s.steps {
		if next.job != nil {
			next.job.Saves = r.IntN(4) > 0
		}
		if next.action != actSubmit {
			continue
		}
		for _, spec := range next.target.workflow.steps {
			spec.Saves = r.IntN(4) > 0
		}
	}
}

// workInParts does what is left of an attempt's work, and reports whether it has come to the end.
func (c *checkpoints) workInParts(ctx context.Context, s script, work time.Duration) bool {
	value, err := core.LoadCheckpoint(ctx)
	if value != nil {
		err = json.Unmarshal(value, &c.Loaded)
	}
	if err != nil {
		panic(err)
	}
	c.Saved = c.Loaded.Parts
	for wait.Sleep(ctx, work/parts) {
		err = core.SaveCheckpoint(ctx, fmt.Appendf(nil, `{"Owner":%q,"Parts":%d}`, s.owner(), c.Saved+1))
		if errors.Is(err, core.ErrLost) {
			return false
		}
		c.Saved++
		if c.Saved%parts == 0 {
			return true
		}
		if err != nil {
			c.Yielded = errors.Is(err, core.ErrYield)
			return false
		}
	}
	return false
}

// checkpointsAreOwn holds whatever is lost: a job never loads what another has saved.
func (m model) checkpointsAreOwn() {
	for _, r := range m.runs {
		if r.Loaded.Parts > 0 && r.Loaded.Owner != r.publish.owner() {
			m.errorf("%s loaded the checkpoint %+v at %s", r.publish, r.Loaded, m.clock(r.Start))
		}
	}
}

// runsResume checks that a run starts where the previous one has ended.
func (m model) runsResume() {
	if m.mayLoseCheckpoints() {
		return
	}
	for _, p := range m.publishes {
		for i, r := range p.runs {
			if i == 0 && p.original() && r.Loaded.Parts > 0 {
				m.errorf("%s began with the checkpoint %+v", p, r.Loaded)
			}
			if i == 0 || r.End.IsZero() || m.mayHaveSeveralRows(p) {
				continue
			}
			before := p.runs[i-1]
			returned := before.Yielded || before.Result != "" && before.state() == ""
			if returned && r.Loaded.Parts != before.Saved {
				m.errorf("%s resumed at part %d at %s, want %d", p, r.Loaded.Parts, m.clock(r.Start), before.Saved)
			}
		}
	}
}

// mayLoseCheckpoints reports whether a job may return without the envelope that its last run has written.
// A deploy alone is no such cause.
func (m model) mayLoseCheckpoints() bool {
	return m.has(func(e *event) bool {
		hitsBroker := e.is(actOutage, actStall, actLoseReply) && (e.server == broker || e.server == deadStore)
		return e.is(actCrash) || hitsBroker
	})
}

// mayLeaveCheckpoints reports whether a host may have failed to delete a checkpoint, which then expires.
func (m model) mayLeaveCheckpoints() bool {
	return m.redelivers()
}
