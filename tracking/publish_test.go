package tracking

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/copublish"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
)

var errBroker = errors.New("the broker is away")

// otherServer is a broker apart from the store. answer runs in place of its round trip.
type otherServer struct {
	core.PublishPort
	answer func() []error
}

func (p *otherServer) Publish(context.Context, []core.Message) []error { return p.answer() }

// overlapping publishes to the process p on an otherServer.
type overlapping struct {
	*rig
	port      *otherServer
	publisher *core.Publisher
}

// newOverlapping returns after the first publish, which does not overlap.
func newOverlapping(r *rig) *overlapping {
	o := &overlapping{rig: r, port: &otherServer{}}
	o.publisher = core.NewPublisher(copublish.Port(o.port), core.WithExtensions(r.Extension("p")))
	o.publish(foreignJob("first"), nil, func() { o.wantGone("first") })
	o.wantState("first", StateInactive)
	return o
}

// publish calls meanwhile when the store has done all that it does before the broker's answer.
func (o *overlapping) publish(job *core.Job, answer error, meanwhile func()) {
	o.t.Helper()
	o.port.answer = func() []error {
		synctest.Wait()
		meanwhile()
		if answer == nil {
			return nil
		}
		return []error{answer}
	}
	err := o.publisher.Publish(o.ctx, job)
	equal(o.t, "error", err, answer)
}

func TestPublishWaitsForBrokerAndStoreAtTheSameTime(t *testing.T) {
	withRig(t, Options{}, func(t *testing.T, r *rig) {
		const roundTrip = 100 * time.Millisecond
		o := newOverlapping(r)
		r.backend.before(func(string) error {
			time.Sleep(roundTrip)
			return nil
		})
		began, writes := time.Now(), r.backend.count("Modify")
		o.publish(foreignJob("j"), nil, func() { time.Sleep(roundTrip) })
		equal(t, "duration", time.Since(began), roundTrip)
		equal(t, "writes", r.backend.count("Modify")-writes, 1)

		stored, err := r.store.read(r.ctx, "j") // Get would flush the buffer first.
		testenv.Must(t, err)
		equal(t, "records", len(stored.VisibleIn("p")), 1)
	})
}

func TestRefusedPublishLeavesNoRecord(t *testing.T) {
	withRig(t, Options{}, func(_ *testing.T, r *rig) {
		o := newOverlapping(r)
		o.publish(foreignJob("refused"), errBroker, func() { o.wantState("refused", StateInactive) })
		o.wantGone("refused")

		o.publish(foreignJob("in the outage"), errBroker, func() { o.wantGone("in the outage") })
		o.publish(foreignJob("at its end"), nil, func() { o.wantGone("at its end") })
		o.wantState("at its end", StateInactive)
		o.publish(foreignJob("later"), nil, func() { o.wantState("later", StateInactive) })
	})
}

func TestRefusedPublishLeavesNoRecordAfterAnOutageOfTheStore(t *testing.T) {
	for name, failsAtOnce := range map[string]bool{"before the write": true, "after the write": false} {
		t.Run(name, func(t *testing.T) {
			withRig(t, Options{}, func(t *testing.T, r *rig) {
				o := newOverlapping(r)
				if failsAtOnce {
					r.backend.fail("Modify")
				}
				o.publish(foreignJob("j"), errBroker, func() { r.backend.fail("Modify") })
				r.backend.fail()
				time.Sleep(time.Second)
				o.wantGone("j")
				equal(t, "ready jobs", countOf(r.fixture, StateInactive), 1)
			})
		})
	}
}

func TestConfirmedPublishIsRecordedAfterAnOutageOfTheStore(t *testing.T) {
	withRig(t, Options{}, func(_ *testing.T, r *rig) {
		o := newOverlapping(r)
		r.backend.fail("Modify")
		o.publish(foreignJob("first"), nil, func() {})
		r.backend.fail()
		time.Sleep(time.Second)
		stored, _ := r.store.read(r.ctx, "first")
		equal(r.t, "publishes", len(stored.Records[0].Publishes), 2)
	})
}

func TestKnownIDChangesOnlyAfterTheBrokersConfirmation(t *testing.T) {
	withRig(t, Options{}, func(_ *testing.T, r *rig) {
		r.succeeded(r.enqueue("p", r.newPublish("j")), "1")
		o := newOverlapping(r)
		o.publish(foreignJob("j"), errBroker, func() { o.wantState("j", StateComplete) })
		o.wantState("j", StateComplete)

		o.publish(foreignJob("other"), nil, func() {})
		o.publish(foreignJob("j"), nil, func() { o.wantState("j", StateComplete) })
		o.wantState("j", StateInactive)
	})
}

func TestRefusedRepeatKeepsTheRecordOfTheFirstSend(t *testing.T) {
	withRig(t, Options{}, func(_ *testing.T, r *rig) {
		o := newOverlapping(r)
		job := foreignJob("same envelope")
		o.publish(job, nil, func() {})
		o.publish(job, errBroker, func() {})
		o.wantState(job.ID, StateInactive)

		o.publish(foreignJob("same publish id", "publishId", "row-1"), nil, func() {})
		o.publish(foreignJob("same publish id", "publishId", "row-1"), errBroker, func() {})
		o.wantState("same publish id", StateInactive)
	})
}

// The broker may have stored the job, and lost only its reply.
func TestRefusedPublishKeepsARecordThatHasChanged(t *testing.T) {
	changes := map[State]func(*rig, *core.Job){
		StateDiscarded: func(r *rig, job *core.Job) { testenv.Must(r.t, r.Cancel(r.ctx, job.ID)) },
		StateActive:    func(r *rig, job *core.Job) { r.ran("p", job, "") },
		StateComplete:  func(r *rig, job *core.Job) { r.succeeded(job, "1") },
		StateInactive:  func(r *rig, job *core.Job) { r.enqueue("p", r.newPublish(job.ID)) },
	}
	for state, change := range changes {
		t.Run(string(state), func(t *testing.T) {
			withRig(t, Options{}, func(_ *testing.T, r *rig) {
				job := foreignJob("j")
				newOverlapping(r).publish(job, errBroker, func() { change(r, job) })
				r.wantState("j", state)
				r.wantDropped([]*core.Job{job}, state == StateDiscarded)
			})
		})
	}
}

func TestBatchKeepsTheRecordsOfItsConfirmedJobs(t *testing.T) {
	withRig(t, Options{}, func(t *testing.T, r *rig) {
		o := newOverlapping(r)
		answers := []error{nil, errBroker, nil, errBroker}
		o.port.answer = func() []error { return answers }
		var jobs []core.Outgoing
		for _, id := range []string{"confirmed", "refused", "twice", "twice"} {
			jobs = append(jobs, core.Outgoing{Job: foreignJob(id)})
		}
		equal(t, "errors", o.publisher.PublishBatch(r.ctx, jobs), answers)
		o.wantState("confirmed", StateInactive)
		o.wantGone("refused")
		equal(t, "the record is that of the confirmed job", o.get("twice").Describes(jobs[2].Job), true)
	})
}

func testRefusedPublishLeavesNoRecord(t *testing.T, f *fixture) {
	var answer []error
	publisher := core.NewPublisher(copublish.Port(&otherServer{answer: func() []error { return answer }}), core.WithExtensions(f.Extension("p")))
	for _, delay := range []time.Duration{0, time.Hour} {
		answer = nil
		testenv.Must(t, publisher.Publish(f.ctx, foreignJob("confirmed")))
		answer = []error{errBroker}
		events := f.subscribe(EventFilter{JobID: "refused"})
		wantError(t, publisher.PublishAfter(f.ctx, foreignJob("refused"), delay), errBroker)
		f.wantGone("refused")
		f.expect(events, EventEnqueue)
		f.expect(events, EventRemove)
	}
	equal(t, "ready jobs", countOf(f, StateInactive), 1)
	equal(t, "delayed jobs", countOf(f, StateDelayed), 0)
}

func testUpdateAfterARefusalInTheSameWrite(t *testing.T, f *fixture) {
	publish := func(job *core.Job, status jobrecord.PublishStatus) *update {
		u := &update{Update: f.publishUpdate("p", core.Outgoing{Job: job})}
		u.Status = status
		return u
	}
	followers := map[string]func(refused *core.Job) *update{
		"pending":   func(refused *core.Job) *update { return publish(f.newPublish(refused.ID), jobrecord.PublishPending) },
		"confirmed": func(refused *core.Job) *update { return publish(f.newPublish(refused.ID), jobrecord.PublishConfirmed) },
		"run":       func(refused *core.Job) *update { return f.runUpdate("p", refused, core.OutcomeSuccess) },
	}
	for name, follower := range followers {
		for _, isWritten := range []bool{false, true} {
			job := f.newPublish(fmt.Sprint(name, isWritten))
			f.queue(publish(job, jobrecord.PublishPending))
			if isWritten {
				testenv.Must(t, f.Flush(f.ctx))
			}
			f.queue(publish(job, jobrecord.PublishRefused))
			last := follower(job)
			f.queue(last)
			equal(t, job.ID+": the record shows the last update", f.get(job.ID).Describes(last.Job), true)
		}
	}
	equal(t, "ready jobs", countOf(f, StateInactive), 4)
	equal(t, "complete jobs", countOf(f, StateComplete), 2)
}

// lateContext has a deadline that has passed, but that it has not noticed yet.
type lateContext struct{ context.Context }

func (lateContext) Deadline() (time.Time, bool) { return time.Now().Add(-time.Microsecond), true }

func TestTheDeadlineOfACallerIsNoOutage(t *testing.T) {
	withRig(t, Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify")
		r.Published(r.ctx, "p", core.Outgoing{Job: r.newPublish("j")})
		wantError(t, r.Flush(lateContext{r.ctx}), errDown)
		equal(t, "healthy", r.Healthy(), true)
	})
}
