package combination

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
	"github.com/goconsumer/consumer/tracking"
)

// history is what the client and the handlers observed. The model reads nothing else.
type history struct {
	settings
	// startLag bounds the time from a store's answer to the start that it allows, and
	// handlerLag the time from that start to the handler's first instruction.
	startLag, handlerLag time.Duration

	events    []*event
	publishes []*publish // in order
	runs      []*run     // in order of start

	workflows     []*workflowRun
	stepPublishes []*publish // one for each step of a workflow, whether or not it was published

	// The final state.
	records  map[address]tracking.Job
	dead     map[string]bool   // by identity
	keys     map[string]string // of the state store
	failures []*outcome.Failures
}

// event is a step that has been carried out.
type event struct {
	step
	index      int
	begin, end time.Time
	err        error
	hostID     int // of the host that crashed or restarted
}

// publish is one message that the client sent: a new job, or its retry or replay.
type publish struct {
	*jobSpec
	identity  string
	cause     *event
	confirmed bool
	foreign   bool
	runs      []*run
	commits   int // transactions that have finished it
}

// run is one call of a handler.
type run struct {
	Identity             string
	Host                 int // changes with a restart
	Attempt, Deferrals   int
	Start, End, Deadline time.Time
	Result               string // "" if it was interrupted
	Call                 int64  // equal for the jobs of one bulk call; otherwise 0
	checkpoints

	publish *publish
}

func scriptOf(job *core.Job) (s script) {
	if err := json.Unmarshal(job.Payload, &s); err != nil {
		panic(err)
	}
	return s
}

// identityOf is equal for the deliveries and attempts of one publish.
func identityOf(job *core.Job) string {
	if name := scriptOf(job).Step; name != "" {
		return stepIdentity(name)
	}
	revision := string(job.Meta.Get("trackingRev"))
	if job.Meta.Get("publishId") != nil { // each relay of a row sets another revision
		revision = "outbox"
	}
	return fmt.Sprintf("#%d/%s/%d", scriptOf(job).Serial, revision, job.Meta.Replayed())
}

// handle follows a job's script, and reports the run at its start and at its end.
func handle(ctx context.Context, job *core.Job, hostID int, report func(run)) (result string) {
	return startRun(job, run{Host: hostID}, report)(ctx, scriptOf(job).Work)
}

// startRun is the first half of handle, and returns the second.
func startRun(job *core.Job, r run, report func(run)) (finish func(ctx context.Context, work time.Duration) string) {
	s := scriptOf(job)
	r.Identity, r.Attempt, r.Deferrals, r.Start = identityOf(job), job.Attempt, job.Meta.Deferred(), time.Now()
	if deadline, set := job.Meta.Deadline(); set {
		r.Deadline = deadline
	}
	if s.Step != "" && job.Meta.Replayed() > 0 {
		s.Results = []string{"SUCCESS"}
	}
	report(r)
	return func(ctx context.Context, work time.Duration) string {
		// A resident worker has no step in its context, and sends the skips in its reply.
		step := stepctx.From(ctx)
		if step != nil {
			step.SkipOnSuccess(s.Skips)
		}
		if s.Saves && r.workInParts(ctx, s, work) || !s.Saves && wait.Sleep(ctx, work) {
			r.Result = s.Results[min(r.Attempt+r.Deferrals, len(s.Results))-1]
		}
		r.End = time.Now()
		report(r)
		if r.Yielded {
			return yielded
		}
		return r.Result
	}
}

func (r *run) sharesCall(other *run) bool { return r.Call != 0 && r.Call == other.Call }

// addRuns pairs the reports of handle, and links runs and publishes.
func (h *history) addRuns(t *testing.T, reports []run) {
	for _, r := range reports {
		if !r.End.IsZero() {
			open := h.runs[slices.IndexFunc(h.runs, func(o *run) bool {
				return o.End.IsZero() && o.Identity == r.Identity && o.Host == r.Host && o.Start.Equal(r.Start)
			})]
			open.End, open.Result = r.End, r.Result
			open.checkpoints = r.checkpoints
			continue
		}
		r.publish = h.find(r.Identity)
		if r.publish == nil {
			t.Fatalf("%s ran but was never published", r.Identity)
		}
		h.runs, r.publish.runs = append(h.runs, &r), append(r.publish.runs, &r)
	}
}

func (h *history) find(identity string) *publish {
	for _, p := range slices.Concat(h.publishes, h.stepPublishes) {
		if p.identity == identity {
			return p
		}
	}
	return nil
}

// state is the final state that a run leads to, or "".
func (r *run) state() tracking.State {
	switch {
	case r.Result == "SUCCESS":
		return tracking.StateComplete
	case r.Result == "DISCARD":
		return tracking.StateDiscarded
	case r.Result == "FAIL", r.Result == "RETRY" && r.Attempt >= maxAttempts:
		return tracking.StateDead
	}
	return ""
}

func (p *publish) reached(state tracking.State) bool {
	return slices.ContainsFunc(p.runs, func(r *run) bool { return r.state() == state })
}

// original reports whether p is no retry, replay or step of a workflow.
func (p *publish) original() bool { return !p.cause.is(actRetry, actReplay, actSubmit) }

func (p *publish) String() string { return p.process + "/" + p.id + " " + p.identity }

func (e *event) is(actions ...action) bool { return slices.Contains(actions, e.action) }

func (h *history) has(match func(*event) bool) bool { return slices.ContainsFunc(h.events, match) }

func (h *history) clock(at time.Time) string {
	return fmt.Sprintf("%08.3f", max(at.Sub(h.events[0].begin), 0).Seconds())
}

// String returns the timeline.
func (h *history) String() string {
	var lines []string
	add := func(from, to time.Time, format string, args ...any) {
		lines = append(lines, h.clock(from)+" "+h.clock(to)+" "+fmt.Sprintf(format, args...))
	}
	for _, e := range h.events {
		if e.isFault() {
			add(e.begin, e.end, "fault: %s (host %d, %s%s)", e.action, e.hostID, e.server, e.process)
		} else if e.isOnQueue() {
			add(e.begin, e.end, "%s %s: %v", e.action, e.process, e.err)
		} else if e.target != nil {
			add(e.begin, e.end, "%s %s: %v", e.action, e.target.Step, e.err)
		} else {
			add(e.begin, e.end, "%s %s/%s %v: %v", e.action, e.job.process, e.job.id, *e.job, e.err)
		}
		for _, p := range h.publishes {
			if p.cause == e {
				add(e.begin, e.end, "  sent %s, confirmed: %t", p, p.confirmed)
			}
		}
	}
	for _, r := range h.runs {
		add(r.Start, r.End, "run %s on host %d, attempt %d: %s %v", r.publish, r.Host, r.Attempt, r.Result, r.checkpoints)
	}
	slices.SortStableFunc(lines, func(a, b string) int { return cmp.Compare(a[:8], b[:8]) })
	for _, w := range h.workflows {
		for _, s := range w.steps {
			lines = append(lines, fmt.Sprintf("step %s: %s, workflow %s", s, w.states[s.Step].State, w.status.State))
		}
	}
	return fmt.Sprintf("%+v\n%s", h.settings, strings.Join(lines, "\n"))
}
