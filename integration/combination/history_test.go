package combination

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
	"github.com/goconsumer/consumer/tracking"
)

// history is what the client, the hosts and the handlers observed. The model reads nothing else.
type history struct {
	settings
	traits

	events    []*event
	publishes []*publish // in order
	runs      []*run     // in order of start
	// recoveries has the times at which a driver has counted crashes.
	recoveries []time.Time

	workflows     []*workflowRun
	stepPublishes []*publish // one for each step of a workflow, whether or not it was published

	statuses []status.Summary // in order
	chat     *chat

	// The final state.
	records  map[address]tracking.Job
	dead     map[string]bool   // by identity
	keys     map[string]string // of the state store
	failures []*outcome.Failures
}

// traits are what the model must know about an environment.
type traits struct {
	// keepsDeliveries means that a delivery outlasts its connection.
	keepsDeliveries bool
	// hasWitness means that the hosts tell reconnects from crashes through the state store.
	hasWitness bool
	// startLag bounds the time from a store's answer to the start that it allows, and
	// handlerLag the time from that start to the handler's first instruction.
	startLag, handlerLag time.Duration
	// rebalanceTime bounds how long partitions move after a host has ended. It is 0 without partitions.
	rebalanceTime time.Duration

	isReal bool
	// isKeyed means that the broker files the jobs under their keys.
	isKeyed bool
	// settlesInTwoSteps means that a job moves by a publish and then an acknowledgement.
	settlesInTwoSteps bool
	// appendsSuspects means that the broker counts a crash in a copy of the job, at the end of the queue.
	appendsSuspects bool
	// hasBlindAcks means that the broker does not confirm an acknowledgement.
	hasBlindAcks bool
	// storesOnBroker means that a fault of the broker hits the tracking and state stores too.
	storesOnBroker bool
}

// event is a step that has been carried out.
type event struct {
	step
	period
	index  int
	err    error
	hostID int // of the host that crashed, restarted or paused
	// resumeTime is how long it took to end a pause.
	resumeTime time.Duration
}

// publish is one message that the client sent: a new job, or its retry or replay.
type publish struct {
	*jobSpec
	identity  string
	cause     *event
	confirmed bool
	foreign   bool
	sends     []send
	takings   []*event // each has taken a message of it from a queue
	holds     []*hold
	runs      []*run
	commits   int // transactions that have finished it
	// breakerWaits has the times at which a circuit breaker began to hold the job back.
	breakerWaits []time.Time
	// reportedBy has the host of each report of a final failure.
	reportedBy []int
}

// send is one try to store the message of a publish.
type send struct {
	*event
	confirmed bool
	notStored bool
}

// run is one call of a handler.
type run struct {
	ID                   int64
	Identity             string
	Host                 int // changes with a restart
	Attempt, Deferrals   int
	Start, End, Deadline time.Time
	Result               string // "" if it was interrupted
	Call                 int64  // equal for the jobs of one bulk call; otherwise 0
	IsResident           bool   // it ran in a process of its own
	checkpoints

	publish *publish
	hold    *hold
}

// report comes from a handler or from its host. One of its fields is set.
type report struct {
	Run         *run           `json:",omitempty"`
	Sighting    *sighting      `json:",omitempty"`
	Failure     *failureReport `json:",omitempty"`
	RecoveredAt time.Time      `json:",omitzero"`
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

// handle follows a job's script, and reports the run at its start, its saves and its end.
func handle(ctx context.Context, job *core.Job, r run, report func(run)) (result string) {
	return startRun(job, r, report)(ctx, scriptOf(job).Work)
}

// startRun is the first half of handle, and returns the second.
func startRun(job *core.Job, r run, report func(run)) (finish func(ctx context.Context, work time.Duration) string) {
	s := scriptOf(job)
	r.ID = rand.Int64()
	r.Identity, r.Attempt, r.Deferrals, r.Start = identityOf(job), job.Attempt, deferralsOf(job), time.Now()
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
		if (s.Saves && r.workInParts(ctx, s, work, report)) || (!s.Saves && wait.Sleep(ctx, work)) {
			r.Result = s.Results[min(r.turn(), len(s.Results))-1]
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

// turn counts the results that have led to a run, from 1.
func (r *run) turn() int { return r.Attempt + r.Deferrals }

func (r *run) String() string { return fmt.Sprintf("%s on host %d", r.publish, r.Host) }

// addReports makes the holds and runs of the publishes.
func (h *history) addReports(t *testing.T, reports []report) {
	for _, next := range reports {
		switch {
		case next.Run != nil:
			h.addRun(t, next.Run)
		case next.Sighting != nil:
			h.mustFind(t, next.Sighting.Identity).addSighting(next.Sighting)
		case next.Failure != nil:
			p := h.mustFind(t, next.Failure.Identity)
			p.reportedBy = append(p.reportedBy, next.Failure.Host)
		default:
			h.recoveries = append(h.recoveries, next.RecoveredAt)
		}
	}
	byStart := func(a, b *run) int { return a.Start.Compare(b.Start) }
	slices.SortStableFunc(h.runs, byStart)
	for _, p := range slices.Concat(h.publishes, h.stepPublishes) {
		slices.SortStableFunc(p.runs, byStart)
		h.endHolds(p)
	}
}

func (h *history) addRun(t *testing.T, r *run) {
	p := h.mustFind(t, r.Identity)
	r.publish = p
	known := lastOf(p.runs, func(other *run) bool { return other.ID == r.ID })
	if known != nil {
		r.hold = known.hold
		*known = *r
		return
	}
	r.hold = p.holdOf(r)
	if r.hold == nil {
		t.Fatalf("%s ran, but its host has reported no start", r)
	}
	h.runs = append(h.runs, r)
	p.runs = append(p.runs, r)
}

func (h *history) mustFind(t *testing.T, identity string) *publish {
	p := h.find(identity)
	if p == nil {
		t.Fatalf("%s was delivered but never published", identity)
	}
	return p
}

// holdsBy returns the holds that have begun by the given time.
func (p *publish) holdsBy(at time.Time) []*hold {
	return filter(p.holds, func(h *hold) bool { return !h.from.After(at) })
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

// original reports whether p is no retry, reschedule, replay or step of a workflow.
func (p *publish) original() bool { return !p.cause.is(actRetry, actReschedule, actReplay, actSubmit) }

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
		} else if e.is(actLimit) {
			add(e.begin, e.end, "%s %s %+v: %v", e.action, e.process, *e.limit, e.err)
		} else if e.isOnQueue() {
			add(e.begin, e.end, "%s %s: %v", e.action, e.process, e.err)
		} else if e.target != nil {
			add(e.begin, e.end, "%s %s: %v", e.action, e.target.Step, e.err)
		} else {
			add(e.begin, e.end, "%s %s/%s %v: %v", e.action, e.job.process, e.job.id, *e.job, e.err)
		}
		if e.inTx {
			add(e.begin, e.end, "  in a transaction")
		}
		for _, p := range h.publishes {
			if p.cause == e {
				add(e.begin, e.end, "  sent %s, confirmed: %t", p, p.confirmed)
			}
		}
	}
	for _, r := range h.runs {
		add(r.Start, r.End, "run %s on host %d, attempt %d: %s (parts %d to %d)", r.publish, r.Host, r.Attempt, r.Result, r.Loaded.Parts, r.Saved)
	}
	for _, p := range slices.Concat(h.publishes, h.stepPublishes) {
		for _, e := range p.takings {
			add(e.begin, e.end, "  %s took %s", e.action, p)
		}
		for _, held := range p.holds {
			add(held.from, held.until, "%s", held)
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return cmp.Compare(a[:8], b[:8]) })
	for _, w := range h.workflows {
		for _, s := range w.steps {
			lines = append(lines, fmt.Sprintf("step %s: %s, workflow %s", s, w.states[s.Step].State, w.status.State))
		}
	}
	return fmt.Sprintf("%+v\n%s", h.settings, strings.Join(lines, "\n"))
}

// countRuns counts the reports of handlers.
func countRuns(reports []report) int {
	return len(filter(reports, func(r report) bool { return r.Run != nil }))
}
