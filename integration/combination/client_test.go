package combination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
)

// environment is the brokers, stores and hosts that a scenario runs on.
type environment interface {
	// configure sets the config of the programs that start afterwards.
	configure(settings)
	// openClient passes the broker's driver through wrap.
	openClient(wrap func(core.Driver) core.Driver) *wiring.Service
	// relay sends a job through the outbox and waits until its row is gone.
	relay(ctx context.Context, client *wiring.Service, process string, out core.Outgoing) error
	// inject starts a fault, which ends by itself. It returns the messages that the fault has deleted.
	inject(*event) (deleted [][]byte)
	// drain waits for the faults to end and for the queues to be empty.
	drain()
	reports() []report
	// commits returns a job's identity for each transaction that has finished it.
	commits() []string
	stateKeys() map[string]string
}

// features are in the order of the consumer command.
func features(deadLetters sim.Feature) []sim.Feature {
	outer := wired.Named("addresses", "fan-out", "reconcile", "tracking", "unique", "debounce", "idempotency", "circuit_breaker",
		"key_limits", "concurrency_limit", "rate_limit", "waiting", "checkpoint", "workflows")
	return slices.Concat(outer, []sim.Feature{deadLetters}, wired.Named("fleet", "jobtypes", "history", "outcome"))
}

// client carries out the steps of a scenario, one at a time.
type client struct {
	*history
	t       *testing.T
	env     environment
	service *wiring.Service
	jobs    *manage.Jobs // nil without tracking
	flows   *workflow.Workflows
	specs   []*jobSpec // by serial
	waiters sync.WaitGroup
}

// play runs a scenario, fills in its history and checks it.
func play(t *testing.T, steps []step, env environment, h *history, counts *tally) {
	c := &client{history: h, t: t, env: env}
	c.connect()
	defer c.service.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if h.holdsFailed {
		go c.retryHeldJobs(ctx)
	}
	finishWatching := func() {}
	if h.variant == stalls {
		finishWatching = c.watchStatus(t.Context())
	}
	for i, s := range steps {
		hostID := c.awaitTimeOf(ctx, s)
		e := &event{step: s, index: i, hostID: hostID, period: period{begin: time.Now()}}
		h.events = append(h.events, e)
		switch {
		case e.is(actDeploy):
			env.configure(h.settings)
			e.end = e.begin
		case e.is(actRestartClient):
			// The old client stays open for its waiters.
			c.connect()
			t.Cleanup(c.service.Close)
			e.end = e.begin
		case s.isFault():
			e.end = e.begin.Add(s.duration)
			for _, body := range env.inject(e) {
				c.took(body)
			}
		case e.is(actWait):
			waiter := &client{history: h, jobs: c.jobs}
			c.waiters.Go(func() { waiter.perform(ctx, e) })
		default:
			c.perform(ctx, e)
		}
	}
	env.drain()
	if h.hasWorkflows && !t.Failed() { // a queue that is stuck may never come to rest
		c.awaitWorkflows(ctx)
		env.drain()
	}
	h.keys = env.stateKeys()
	c.awaitRecords(ctx)
	defer time.AfterFunc(30*time.Second, cancel).Stop()
	c.waiters.Wait()
	c.readFinalState(t.Context())
	c.readWorkflows(t.Context())
	if h.variant == outside {
		c.readLastKeys(t.Context())
	}
	finishWatching()
	h.addReports(t, env.reports())
	h.addCommits(env.commits())
	checkModel(t, h, counts)
	if t.Failed() {
		t.Log(h)
	}
}

func (c *client) connect() {
	c.service = c.env.openClient(func(d core.Driver) core.Driver { return observedDriver{d, c} })
	c.jobs, _ = manage.JobsOf(c.service.ForManage())
	var err error
	c.flows, err = c.service.Workflows.Ready()
	testenv.Must(c.t, err)
}

// awaitRecords gives hosts the time to end the records of jobs that are gone. The model reports those that are left.
func (c *client) awaitRecords(ctx context.Context) {
	for deadline := time.Now().Add(2 * time.Minute); c.tracked() && time.Now().Before(deadline); time.Sleep(time.Second) {
		counts, err := c.jobs.Queries.Counts(ctx, "", "")
		unfinished := counts[tracking.StateInactive] + counts[tracking.StateActive] + counts[tracking.StateDelayed] + counts[tracking.StateFailed]
		if err == nil && unfinished == 0 {
			return
		}
	}
}

func (c *client) perform(ctx context.Context, e *event) {
	defer func() { e.end = time.Now() }()
	if e.isOnQueue() {
		e.err = c.performOnQueue(ctx, e)
		return
	}
	if e.is(actLimit) {
		e.err = c.changeLimit(ctx, e)
		return
	}
	if e.target != nil {
		e.err = c.performOnWorkflow(ctx, e)
		return
	}
	process, id := e.job.process, e.job.id
	switch e.action {
	case actCancel:
		e.err = c.cancel(ctx, e)
	case actRetry:
		e.err = c.jobsOf(process).Retry(ctx, id)
	case actReschedule:
		e.err = c.jobsOf(process).Reschedule(ctx, id, time.Now().Add(e.duration))
	case actRemove:
		e.err = c.jobsOf(process).Remove(ctx, id)
	case actErase:
		e.err = c.erase(ctx, e.job)
	case actWait:
		_, e.err = c.jobsOf(process).Wait(ctx, id)
	case actReplay:
		_, e.err = c.deadLetters(process).Replay(ctx, "", deadletter.Filter{Limit: 2}, deadops.ReplayOptions{})
	default:
		e.err = c.publish(ctx, e)
	}
}

func (c *client) cancel(ctx context.Context, e *event) error {
	if e.inTx {
		return c.application().cancel(ctx, e.job.process, e.job.id)
	}
	return c.jobsOf(e.job.process).Cancel(ctx, e.job.id)
}

// jobsOf returns the operations on the jobs that were published to a process.
func (c *client) jobsOf(process string) *manage.Jobs {
	if c.hasMoves {
		return c.jobs
	}
	return c.jobs.In(process)
}

func (c *client) newJob(spec *jobSpec) *core.Job {
	job, err := core.NewJob(spec.jobType, spec.script)
	testenv.Must(c.t, err)
	for key, value := range map[string]string{
		"tenantId": spec.tenant, "partitionKey": spec.partitionKey, "idempotencyKey": spec.idempotencyKey, "uniqueKey": spec.uniqueKey,
		"priority": spec.priority,
	} {
		if value != "" {
			testenv.Must(c.t, job.Meta.Set(key, value))
		}
	}
	spec.apply(c.t, &job.Meta)
	if spec.deadline > 0 {
		testenv.Must(c.t, job.Meta.Set("deadline", time.Now().Add(spec.delay+spec.deadline).UnixMilli()))
	}
	return job
}

func (c *client) publish(ctx context.Context, e *event) error {
	spec, job := e.job, c.newJob(e.job)
	c.specs, job.ID = append(c.specs, spec), spec.id
	out := core.Outgoing{Job: job, Delay: spec.delay}
	switch e.action {
	case actOutbox:
		testenv.Must(c.t, job.Meta.Set("publishId", fmt.Sprint("row", spec.Serial)))
		c.sent(job, nil)
		if e.inTx {
			return c.application().publish(ctx, spec.process, out)
		}
		return c.env.relay(ctx, c.service, spec.process, out)
	case actForeign:
		port, err := c.service.Publishers.Port(ctx, spec.process)
		if err != nil {
			return err
		}
		if c.mapped {
			return c.sendPlain(port, job, spec.delay)
		}
		return core.NewPublisher(port, core.PublisherConfig{}).PublishAfter(ctx, job, spec.delay)
	default:
		return errors.Join(c.service.Publishers.Publish(ctx, spec.process, []core.Outgoing{out})...)
	}
}

// sent adds a message of the current step to the history.
func (c *client) sent(job *core.Job, answer error) {
	if name := scriptOf(job).Step; name != "" {
		if job.Meta.Replayed() > 0 {
			c.replayedStep(name)
		}
		return
	}
	p, e := c.find(identityOf(job)), c.current()
	if p == nil {
		p = &publish{jobSpec: c.specs[scriptOf(job).Serial], identity: identityOf(job), cause: e}
		p.foreign = job.Meta.Get("trackingRev") == nil && job.Meta.Get("publishId") == nil
		c.publishes = append(c.publishes, p)
	}
	confirmed := answer == nil
	p.sends = append(p.sends, send{event: e, confirmed: confirmed, notStored: errors.Is(answer, publisherr.ErrNotStored)})
	p.confirmed = p.confirmed || confirmed
}

func (c *client) current() *event { return c.events[len(c.events)-1] }

func (c *client) deadLetters(process string) *manage.DeadLetters {
	letters, err := manage.OpenDeadLetters(c.t.Context(), c.service.ForManage(), process)
	testenv.Must(c.t, err)
	return letters
}

func (c *client) readFinalState(ctx context.Context) {
	c.dead, c.records = map[string]bool{}, map[address]tracking.Job{}
	for _, process := range c.processes {
		testenv.Must(c.t, c.deadLetters(process).Select(ctx, deadletter.Filter{}, func(e *deadletter.Entry) error {
			c.dead[identityOf(e.Record.Job)] = true
			return nil
		}))
	}
	if c.fleet {
		var err error
		c.failures, err = c.service.Outcomes.Read(ctx)
		testenv.Must(c.t, err)
	}
	if !c.tracked() {
		return
	}
	for _, spec := range c.specs {
		if record, err := c.jobsOf(spec.process).Get(ctx, spec.id); !errors.Is(err, tracking.ErrNotFound) {
			testenv.Must(c.t, err)
			c.records[spec.address] = record
		}
	}
}

// pauseFleet pauses a process on all hosts, as a second operator.
func pauseFleet(ctx context.Context, env environment, e *event, process string) (resume func()) {
	operator := env.openClient(unwrapped)
	_, _ = operator.Fleet.Pause(ctx, process) // the store may be down
	e.end = time.Now().Add(e.duration)
	return func() {
		defer operator.Close()
		_, err := operator.Fleet.Resume(ctx, process)
		for err != nil && wait.Sleep(ctx, time.Second) {
			_, err = operator.Fleet.Resume(ctx, process)
		}
		e.resumeTime = time.Since(e.end)
	}
}

func unwrapped(d core.Driver) core.Driver { return d }
