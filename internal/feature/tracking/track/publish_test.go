package track

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

var errBroker = errors.New("the broker is away")

// otherServer is a broker apart from the store. answer runs in place of its round trip.
type otherServer struct {
	core.PublishPort
	answer func() []error
}

func (p *otherServer) Publish(context.Context, []core.Message) []error { return p.answer() }

// publishElsewhere publishes to the process p on an otherServer. It calls meanwhile when the store has done all that it does
// before the broker's answer.
func (r *rig) publishElsewhere(job *core.Job, answer error, meanwhile func()) {
	r.t.Helper()
	port := &otherServer{answer: func() []error {
		synctest.Wait()
		meanwhile()
		return []error{answer}
	}}
	err := core.NewPublisher(port, core.PublisherConfig{Extensions: []core.Extension{r.Extension("p")}}).Publish(r.ctx, job)
	equal(r.t, "the error is the broker's", errors.Is(err, answer), true)
}

// A publisher that is killed before the answer leaves nothing behind.
func TestARecordFollowsTheBrokersConfirmation(t *testing.T) {
	withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) {
		for _, id := range []string{"first", "second"} {
			r.publishElsewhere(foreignJob(id), nil, func() { r.wantGone(id) })
			r.wantState(id, tracking.StateInactive)
		}
	})
}

func TestConfirmedPublishIsRecordedAfterAnOutageOfTheStore(t *testing.T) {
	withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) {
		r.backend.fail("Modify")
		r.publishElsewhere(foreignJob("j"), nil, func() {})
		r.backend.fail()
		time.Sleep(time.Second)
		r.wantState("j", tracking.StateInactive)
	})
}

func TestRefusedRepeatKeepsTheRecordOfTheFirstSend(t *testing.T) {
	withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) {
		job := foreignJob("j")
		r.publishElsewhere(job, nil, func() {})
		r.publishElsewhere(job, errBroker, func() {})
		r.wantState(job.ID, tracking.StateInactive)
	})
}

// The record has travelled with its job to Redis, which has answered with an error.
func TestRefusedPublishKeepsARecordThatHasChanged(t *testing.T) {
	changes := map[tracking.State]func(*rig, *core.Job){
		tracking.StateDiscarded: func(r *rig, job *core.Job) { testenv.Must(r.t, r.Cancel(r.ctx, job.ID)) },
		tracking.StateActive:    func(r *rig, job *core.Job) { r.ran("p", job, "") },
		tracking.StateComplete:  func(r *rig, job *core.Job) { r.succeeded(job, "1") },
		tracking.StateInactive:  func(r *rig, job *core.Job) { r.enqueue("p", r.newPublish(job.ID)) },
	}
	for state, change := range changes {
		t.Run(string(state), func(t *testing.T) {
			withRig(t, tracking.Options{}, func(_ *testing.T, r *rig) {
				job := foreignJob("j")
				r.publishElsewhere(job, nil, func() {})
				change(r, job)
				r.queuePublish(r.ctx, r.siteOf("p"), core.Outgoing{Job: job}, jobrecord.PublishRefused)
				r.wantState("j", state)
				r.wantDropped([]*core.Job{job}, state == tracking.StateDiscarded)
			})
		})
	}
}

func TestBatchKeepsTheRecordsOfItsConfirmedJobs(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		port := &otherServer{answer: func() []error { return []error{nil, errBroker, nil, errBroker} }}
		var jobs []core.Outgoing
		for _, id := range []string{"confirmed", "refused", "twice", "twice"} {
			jobs = append(jobs, core.Outgoing{Job: foreignJob(id)})
		}
		errs := core.NewPublisher(port, core.PublisherConfig{Extensions: []core.Extension{r.Extension("p")}}).PublishBatch(r.ctx, jobs)
		wantError(t, errs[1], errBroker)
		r.wantState("confirmed", tracking.StateInactive)
		r.wantGone("refused")
		equal(t, "the record is that of the confirmed job", r.resolve("twice").Describes(jobs[2].Job), true)
	})
}

func testRefusedPublishLeavesNoRecord(t *testing.T, f *fixture) {
	var answer []error
	publisher := core.NewPublisher(&otherServer{answer: func() []error { return answer }}, core.PublisherConfig{Extensions: []core.Extension{f.Extension("p")}})
	for _, delay := range []time.Duration{0, time.Hour} {
		answer = nil
		testenv.Must(t, publisher.Publish(f.ctx, foreignJob("confirmed")))
		answer = []error{errBroker}
		id := fmt.Sprint("refused", delay)
		events := f.subscribe(tracking.EventFilter{JobID: id})
		wantError(t, publisher.PublishAfter(f.ctx, foreignJob(id), delay), errBroker)
		f.wantGone(id)
		// The first events of the id are those of a later job.
		job := f.newPublish(id)
		f.enqueue("p", job)
		f.expect(events, tracking.EventEnqueue)
		testenv.Must(t, f.Cancel(f.ctx, id))
		f.expect(events, tracking.EventDiscard)
	}
	equal(t, "ready jobs", countOf(f, tracking.StateInactive), 1)
	equal(t, "delayed jobs", countOf(f, tracking.StateDelayed), 0)
}

func testUpdateAfterARefusalInTheSameWrite(t *testing.T, f *fixture) {
	publish := func(job *core.Job, status jobrecord.PublishStatus) *update {
		u := &update{Update: f.publishUpdate(f.siteOf("p"), core.Outgoing{Job: job})}
		u.Status = status
		return u
	}
	followers := map[string]func(refused *core.Job) *update{
		"confirmed": func(refused *core.Job) *update { return publish(f.newPublish(refused.ID), jobrecord.PublishConfirmed) },
		"run":       func(refused *core.Job) *update { return f.runUpdate("p", refused, core.OutcomeSuccess) },
	}
	for name, follower := range followers {
		for _, isWritten := range []bool{false, true} {
			job := f.newPublish(fmt.Sprint(name, isWritten))
			f.buffer.add(publish(job, jobrecord.PublishConfirmed))
			if isWritten {
				testenv.Must(t, f.Flush(f.ctx))
			}
			f.buffer.add(publish(job, jobrecord.PublishRefused))
			last := follower(job)
			f.buffer.add(last)
			equal(t, job.ID+": the record shows the last update", f.resolve(job.ID).Describes(last.Job), true)
		}
	}
	equal(t, "ready jobs", countOf(f, tracking.StateInactive), 2)
	equal(t, "complete jobs", countOf(f, tracking.StateComplete), 2)
}

// lateContext has a deadline that has passed, but that it has not noticed yet.
type lateContext struct{ context.Context }

func (lateContext) Deadline() (time.Time, bool) { return time.Now().Add(-time.Microsecond), true }

func TestTheDeadlineOfACallerIsNoOutage(t *testing.T) {
	withRig(t, tracking.Options{}, func(t *testing.T, r *rig) {
		r.backend.fail("Modify")
		r.Published(r.ctx, "p", core.Outgoing{Job: r.newPublish("j")})
		wantError(t, r.Flush(lateContext{r.ctx}), errDown)
		equal(t, "healthy", r.Healthy(), true)
	})
}
