package workflow

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
)

// caller makes random calls, mostly about the jobs that the store has released.
type caller struct {
	*rand.Rand
	ctx   context.Context
	store store
	// extended adds signal steps, branches and skips.
	extended bool

	names     int
	runs      []string
	jobs      []delivery     // with the owner that was last given to them
	sizes     map[string]int // the steps of each run, at least
	signals   []ref
	pending   *addition // the next part of a submission
	more      []string
	removedAt time.Time
}

func (c *caller) name(prefix string) string {
	c.names++
	return prefix + strconv.Itoa(c.names)
}

func (c *caller) process() string { return teststate.Pick(c.Rand, "p", "p", "p", "q") }

func (c *caller) run() string { return c.runs[max(len(c.runs)-1-c.IntN(3), 0)] }

func (c *caller) newSteps(parent, stored int) (steps []addedStep) {
	for i := range c.IntN(6) {
		step := addedStep{
			plan: plan{name: c.name("s"), process: c.process(), parent: parent, jobType: "t"},
			job:  teststate.Pick(c.Rand, "0 {}", "0 {}", "0 \x00\xff", "9000000 {}"),
		}
		step.when = teststate.Pick(c.Rand, WhenSucceeded, WhenSucceeded, WhenAlways, WhenFailed)
		if c.extended {
			c.extend(&step)
		}
		for need := 1; need <= stored+i; need++ {
			switch {
			case c.IntN(3) > 0:
			case need <= stored:
				step.storedNeeds = append(step.storedNeeds, need)
			default:
				step.newNeeds = append(step.newNeeds, need-stored)
			}
		}
		steps = append(steps, step)
	}
	return steps
}

func (c *caller) extend(step *addedStep) {
	step.when = teststate.Pick(c.Rand, step.when, step.when, step.when, WhenFallback, WhenAny)
	step.hasFallback = c.IntN(4) == 0
	if c.IntN(4) == 0 {
		step.process, step.jobType, step.job = "", "", teststate.Pick(c.Rand, "0 ", "2500000 ", "40000000 ")
	}
}

// add remembers the steps that it has stored.
func (c *caller) add(a addition) (effects, error) {
	e, err := c.store.add(c.ctx, a)
	if !c.extended || e.refused() != "" {
		return e, err
	}
	c.sizes[a.run] = max(c.sizes[a.run], e.base+len(a.steps))
	for i, step := range a.steps {
		if step.isSignal() || c.IntN(20) == 0 {
			c.signals = append(c.signals, ref{run: a.run, index: e.base + i + 1})
		}
	}
	return e, err
}

func (c *caller) signal() (any, effects, error) {
	step := c.signals[max(len(c.signals)-1-c.IntN(4), 0)]
	if c.IntN(8) == 0 {
		timeout := event{jobRef: jobRef{ref: step}, kind: eventTimedOut, value: teststate.Pick(c.Rand, "", "early")}
		e, err := c.store.record(c.ctx, "", []event{timeout}, "")
		return timeout, e, err
	}
	sig := teststate.Pick(c.Rand, signal{}, signal{sender: "ann", result: "1"}, signal{result: `"\u0000"`}, signal{sender: "bob", rejection: "a\tb\x00"})
	e, err := c.store.signal(c.ctx, step, sig)
	return []any{step, sig}, e, err
}

func (c *caller) submit() (any, effects, error) {
	a := c.pending
	if a == nil {
		c.runs = append(c.runs, c.name("run"))
		a = &addition{run: c.runs[len(c.runs)-1], maxSteps: MaxSteps, submission: &submission{
			id: "w" + strconv.Itoa(c.IntN(8)), info: info{Name: "n", Trace: teststate.Pick(c.Rand, nil, map[string]string{"traceparent": "0-1-2"})},
			timeout: teststate.Pick(c.Rand, time.Minute, 3*time.Hour), retention: teststate.Pick(c.Rand, time.Second, time.Hour), processes: []string{"p", "q"},
		}}
	}
	a.steps, a.submission.isLast = c.newSteps(0, a.submission.stored), c.IntN(3) > 0
	call := fmt.Sprintf("%+v %+v", *a, *a.submission)
	e, err := c.add(*a)
	if c.IntN(5) == 0 {
		c.note(e)
		e, err = c.store.add(c.ctx, *a)
	}
	c.pending = nil
	if !a.submission.isLast && e.refused() == "" && c.IntN(8) > 0 {
		a.submission.stored += len(a.steps)
		c.pending = a
	}
	return call, e, err
}

// deliveries are for distinct steps, since a script does not read the leases that it has just ended.
func (c *caller) deliveries() (all []delivery) {
	for range 1 + c.IntN(3) {
		job := &c.jobs[max(len(c.jobs)-1-c.IntN(8), 0)]
		if c.IntN(6) == 0 {
			job.owner = c.name("owner")
		}
		d := *job
		d.redelivered = c.IntN(3) == 0
		if c.IntN(10) == 0 {
			d.revision, d.replayed = d.revision+1, c.IntN(3) > 0
			c.jobs = append(c.jobs, d)
		}
		if !slices.ContainsFunc(all, func(other delivery) bool { return other.ref == d.ref }) {
			all = append(all, d)
		}
	}
	return all
}

func (c *caller) event(d delivery) event {
	e := event{jobRef: d.jobRef, owner: teststate.Pick(c.Rand, d.owner, d.owner, d.owner, "")}
	e.kind = teststate.Pick(c.Rand, eventSucceeded, eventSucceeded, eventSucceeded, eventSucceeded, eventDead, eventDead, eventCrashed, eventFailed,
		eventCancelled, eventReturned, eventReturned, eventReplaced, eventMoved, eventDeleted, eventDropped, eventResult, eventStarted, eventUnstarted)
	if c.IntN(10) == 0 {
		e.revision = 0
	}
	if c.IntN(2) == 0 {
		e.ended = &attempt{number: c.IntN(3), ended: time.Now().Add(123 * time.Microsecond), reason: "discarded", err: teststate.Pick(c.Rand, "", "a\tb\x00")}
	}
	switch e.kind {
	case eventSucceeded, eventResult:
		e.value = teststate.Pick(c.Rand, "", "1", `"\u0000"`)
	case eventReturned, eventReplaced, eventMoved:
		e.value = c.process()
		e.queued = &queuedJob{delay: time.Duration(c.IntN(3)) * 10 * time.Second, attempt: c.IntN(3), abandoned: c.IntN(4) == 0}
	}
	if e.kind == eventSucceeded && c.sizes[d.run] > d.index && c.IntN(3) == 0 {
		e.skipped = []int{d.index + 1 + c.IntN(c.sizes[d.run]-d.index)}
	}
	return e
}

func (c *caller) record() (any, effects, error) {
	var events []event
	for _, d := range c.deliveries() {
		events = append(events, c.event(d))
	}
	owner := teststate.Pick(c.Rand, "", c.name("early"))
	process := c.process()
	e, err := c.store.record(c.ctx, process, events, owner)
	if e.early != nil && len(e.released[process]) > 1 { // A store may choose any of them, so the choice is undone.
		_, err = c.store.record(c.ctx, process, []event{{jobRef: *e.early, owner: owner, kind: eventUnstarted}}, "")
		e.early = nil
	}
	if e.early != nil {
		c.jobs = append(c.jobs, delivery{jobRef: *e.early, owner: owner})
	}
	return events, e, err
}

func (c *caller) control() (any, effects, error) {
	cmd := command{action: teststate.Pick(c.Rand, actionCancel, actionForce, actionRetry, actionRetry, actionRepeat, actionReassign)}
	if cmd.action == actionReassign || c.IntN(5) == 0 {
		cmd.from, cmd.to = c.process(), c.process()
	}
	e, err := c.store.control(c.ctx, c.deliveries()[0].run, cmd) // nobody can find a run that is being submitted
	return cmd, e, err
}

func (c *caller) change() (call any, e effects, err error) {
	n := c.IntN(20)
	switch {
	case len(c.more) > 0 && c.IntN(4) > 0:
		runs := slices.Compact(slices.Sorted(slices.Values(c.more)))
		c.more = nil
		e, err = c.store.advance(c.ctx, runs)
		return runs, e, err
	// Only Redis remembers the creation time of a workflow that was removed in this microsecond.
	case len(c.jobs) == 0 || ((n == 0 || (c.pending != nil && n < 10)) && !c.removedAt.Equal(time.Now())):
		return c.submit()
	case len(c.signals) > 0 && c.IntN(5) == 0:
		return c.signal()
	case n < 7:
		deliveries := c.deliveries()
		e, err = c.store.admit(c.ctx, c.process(), deliveries)
		return deliveries, e, err
	case n < 15:
		return c.record()
	case n < 17:
		parent := c.deliveries()[0]
		a := addition{run: parent.run, parent: parent.index, maxSteps: teststate.Pick(c.Rand, 9, 40), steps: c.newSteps(parent.index, 0)}
		if len(a.steps) == 0 {
			return "nothing", e, nil
		}
		a.steps[0].name = teststate.Pick(c.Rand, a.steps[0].name, a.steps[0].name, "taken")
		e, err = c.add(a)
		return a, e, err
	case n < 19:
		return c.control()
	}
	c.removedAt = time.Now()
	e, err = c.store.remove(c.ctx, []string{c.run()})
	return "remove", e, err
}

// note remembers the effects, and prints them without pointers.
func (c *caller) note(e effects) string {
	var text strings.Builder
	for _, process := range []string{"p", "q"} {
		slices.SortStableFunc(e.released[process], func(a, b released) int { return strings.Compare(a.jobID(), b.jobID()) })
		for _, step := range e.released[process] {
			if e.early == nil || *e.early != step.jobRef {
				c.jobs = append(c.jobs, delivery{jobRef: step.jobRef, owner: c.name("owner")})
			}
			resent := step.resent
			step.resent = nil
			fmt.Fprintf(&text, "%s: %+v %+v, ", process, step, resent)
		}
	}
	slices.SortStableFunc(e.notices, func(a, b notice) int { return strings.Compare(a.workflowID, b.workflowID) })
	c.more = append(c.more, e.more...)
	fmt.Fprintf(&text, "early: %+v, ", e.early)
	e.released, e.early = nil, nil
	return fmt.Sprintf("%s%+v", &text, e)
}

// poll does what a host does.
func (c *caller) poll(t *testing.T) (answers []any) {
	a, err := c.store.poll(c.ctx)
	must(t, err)
	if a == nil {
		return nil
	}
	slices.Sort(a.watched) // Redis has them in a hash
	note := func(e effects, err error) {
		must(t, err)
		answers = append(answers, c.note(e))
	}
	slices.SortFunc(a.timedOut, func(a, b ref) int { return strings.Compare(a.jobID(), b.jobID()) })
	answers = append(answers, *a)
	for _, step := range a.timedOut {
		note(c.store.record(c.ctx, "", []event{{jobRef: jobRef{ref: step}, kind: eventTimedOut}}, ""))
	}
	note(c.store.maintain(c.ctx, a.dueOnce()))
	if a.mustReconcile {
		note(c.store.reconcile(c.ctx, a.toReconcile, c.IntN(4) > 0))
	}
	seen := func() time.Time { return teststate.Pick(c.Rand, time.Time{}, time.Now().Add(-time.Second)) }
	must(t, c.store.report(c.ctx, []queueReport{{process: c.process(), hasWorker: c.IntN(3) == 0, idleAt: seen(), emptyAt: seen()}}))
	unpublished, err := c.store.unpublished(c.ctx, map[string]int{"p": callSteps, "q": c.IntN(2) * callSteps})
	must(t, err)
	for _, process := range []string{"p", "q"} {
		expired := unpublished[process].expired // those with the same lease are in the order of their text on Redis
		slices.SortFunc(expired, func(a, b jobRef) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
		answers = append(answers, unpublished[process])
		if len(expired) > 0 && c.IntN(3) > 0 {
			note(c.store.take(c.ctx, process, expired))
			must(t, c.store.confirm(c.ctx, process, expired, teststate.Pick(c.Rand, 0, 0, time.Second)))
		}
	}
	return answers
}

func (c *caller) read(t *testing.T) (answers []any) {
	q := listing{state: teststate.Pick(c.Rand, "", "", Running, Failed), stalled: c.IntN(6) == 0, oldest: c.IntN(4) == 0, limit: 1 + c.IntN(3)}
	if c.extended {
		q.awaiting, q.active = c.IntN(4) == 0, c.IntN(4) == 0
	}
	q.before = teststate.Pick(c.Rand, time.Time{}, time.Time{}, time.Now().Add(-time.Minute))
	headers, counts, err := c.store.headers(c.ctx, q)
	must(t, err)
	named, err := c.store.header(c.ctx, "w"+strconv.Itoa(c.IntN(8)))
	must(t, err)
	if named != nil {
		headers = append(headers, named)
	}
	for _, h := range headers {
		indexes, err := c.store.indexes(c.ctx, h.run, []string{"taken", "s2", "s" + strconv.Itoa(c.names-c.IntN(9))})
		must(t, err)
		answers = append(answers, *h, indexes)
		wanted := stepParts{attempt: c.IntN(4) > 0, result: c.IntN(4) > 0, needs: c.IntN(4) > 0, added: c.IntN(4) > 0, fallback: true}
		answers = append(answers, c.store.steps(c.ctx, h.run, append(allIndexes(h), h.Counts.Total+1), wanted, func(s storedStep) bool {
			s.needs = formatRanges(slices.Collect(indexesOf(s.needs))) // Adjacent ranges may be joined or not.
			answers = append(answers, s)
			return true
		}))
	}
	due, delayed, err := c.store.countWithdrawn(c.ctx, c.process(), teststate.Pick(c.Rand, goneAfter, withdrawnKept))
	return append(answers, counts, due, delayed, err)
}

func (c *caller) step(t *testing.T) (call string, answer any, err error) {
	n := c.IntN(20)
	switch {
	case len(c.jobs) == 0 || n < 11:
		made, e, err := c.change()
		return fmt.Sprintf("%+v", made), c.note(e), err
	case n < 16:
		return "poll", c.poll(t), nil
	case n < 18:
		return "read", c.read(t), nil
	case n < 19:
		return "confirm", nil, c.store.confirm(c.ctx, c.process(), []jobRef{c.deliveries()[0].jobRef, c.jobs[len(c.jobs)-1].jobRef}, 0)
	}
	deliveries := c.deliveries()
	deliveries[0].owner = teststate.Pick(c.Rand, deliveries[0].owner, "")
	cancelled, err := c.store.renew(c.ctx, deliveries)
	return fmt.Sprintf("renew %+v", deliveries), cancelled, err
}

func TestTablesAnswerAsTheScriptsDo(t *testing.T) {
	pauses := map[string][]time.Duration{
		"with timeouts":   {time.Millisecond, time.Second, 4 * time.Second, 16 * time.Second, 16 * time.Second, 20 * time.Minute},
		"without outages": {time.Second, 3 * time.Second, 5 * time.Second},
	}
	for name, pauses := range pauses {
		for suffix, extended := range map[string]bool{"": false, ", with signals and branches": true} {
			t.Run(name+suffix, func(t *testing.T) {
				t.Parallel()
				// The two split their work differently, so the calls must fit into one budget. The model test has a small one.
				teststate.Compare(t, 250, pauses, func(t *testing.T, shared *state.Store) teststate.Step {
					c := &caller{ctx: t.Context(), store: storeOn(shared), extended: extended, sizes: map[string]int{}}
					return func(r *rand.Rand) (string, any, error) {
						c.Rand = r
						return c.step(t)
					}
				})
			})
		}
	}
}
