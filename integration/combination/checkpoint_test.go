package combination

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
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
	Loaded   progress
	LoadedAt time.Time
	Saved    int         // Parts at its end
	SavedAt  []time.Time `json:",omitempty"`
	Yielded  bool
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
func (r *run) workInParts(ctx context.Context, s script, work time.Duration, report func(run)) bool {
	c := &r.checkpoints
	value, err := jobrun.LoadCheckpoint(ctx)
	if value != nil {
		err = json.Unmarshal(value, &c.Loaded)
	}
	if err != nil {
		panic(err)
	}
	c.Saved = c.Loaded.Parts
	c.LoadedAt = time.Now()
	report(*r)
	for wait.Sleep(ctx, work/parts) {
		save := jobrun.SaveCheckpoint
		if (c.Saved+1)%parts == 0 { // The result follows the last part, and a yield would replace it.
			save = jobrun.SaveCheckpointWithoutYield
		}
		err = save(ctx, fmt.Appendf(nil, `{"Owner":%q,"Parts":%d}`, s.owner(), c.Saved+1))
		if errors.Is(err, jobrun.ErrLost) {
			return false
		}
		c.Saved++
		c.SavedAt = append(c.SavedAt, time.Now())
		report(*r)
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
		p := r.publish
		isNew := p.original() && r == p.runs[0]
		isOwn := r.Loaded.Owner == p.owner() && !isNew
		if p.Saves {
			m.expect(p, r.Loaded.Parts == 0 || isOwn, "%s loaded the checkpoint %+v at %s", p, r.Loaded, m.clock(r.Start))
		}
	}
}

// eachResumption visits the runs that have loaded the checkpoint of an earlier one.
func (m model) eachResumption(visit func(before, r *run)) {
	for _, p := range m.publishes {
		runs := filter(p.runs, func(r *run) bool { return !r.LoadedAt.IsZero() })
		for i := 1; i < len(runs); i++ {
			if runs[i-1].state() == "" && !runs[i-1].mayDropSaves() {
				visit(runs[i-1], runs[i])
			}
		}
	}
}

// mayDropSaves reports whether a resident worker was interrupted. It sends its checkpoint only with its reply.
func (r *run) mayDropSaves() bool {
	return r.IsResident && r.hold.outcome != core.OutcomeRequeued && r.hold.outcome != core.OutcomeDeferred
}

// runsResume checks that a run starts where the previous one has ended.
func (m model) runsResume() {
	m.eachResumption(func(before, r *run) {
		reason := m.mayRepeat(before, r.Start)
		if m.settlesInTwoSteps && m.ordering != core.OrderingNone { // a job that keeps its place keeps its body
			reason = cmp.Or(reason, m.mayMissStore(stateStore, before.Start, r.LoadedAt))
		}
		m.expectUnless(reason, r.publish, r.Loaded.Parts == before.Saved,
			"%s resumed at part %d at %s, want %d", r.publish, r.Loaded.Parts, m.clock(r.Start), before.Saved)
	})
}

// checkpointsSurviveLosses checks that a crash or a lost delivery costs only the saves of the last second.
func (m model) checkpointsSurviveLosses() {
	m.eachResumption(func(before, r *run) {
		stored := filter(before.SavedAt, func(at time.Time) bool { return before.End.Sub(at) > writeInterval+m.startLag })
		if before.hold.outcome != "" || len(stored) == 0 {
			return
		}
		want := before.Loaded.Parts + len(stored)
		last := stored[len(stored)-1]
		reason := cmp.Or(
			m.mayMissStore(stateStore, last, last.Add(writeInterval+m.startLag)),
			m.mayMissStore(stateStore, r.hold.from, r.LoadedAt),
			m.mayBeSentTwice(r.publish, r.Start),
		)
		m.expectUnless(reason, r.publish, r.Loaded.Parts >= want,
			"%s resumed at part %d at %s, want at least %d", r.publish, r.Loaded.Parts, m.clock(r.Start), want)
	})
}
