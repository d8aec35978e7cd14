package features

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

func TestJobsCancelledDuringAStateOutageNeverRun(t *testing.T) {
	simulate(t, idempotent, func(_ *testing.T, s *simulation) {
		s.State.Down.Store(true)
		s.startOnSharedState()
		ids := s.PublishMany("cancelled", 10)
		s.Publish("kept", `{}`)
		s.wantAfter(30 * time.Second)
		s.Cancel(ids...)
		s.State.Down.Store(false)
		s.wantAfter(5*time.Second, "kept")
		s.wantEmptyQueue()
	})
}

func TestCancelledJobsNeverRunAfterAnOutageOfBothStores(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t), "idempotency: {ttl: 1h}")
	l.Cancel(l.PublishMany("cancelled", 10)...)
	l.Publish("kept", `{}`)
	l.Store.Pause()
	e2e.AwaitLog(l.T, limit, l.work(), "state.unavailable")
	time.Sleep(12 * time.Second) // longer than on_outage: run waits
	l.Store.Resume()
	l.AwaitEmpty("play", limit)
	wantRuns(t, l.ReadLedger(), "kept")
}

func TestCancelledJobsThatFallDueWhileRedisIsPausedNeverRun(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := newLab(t, newRedis(t))
	l.Edit("tracking: {transport: store}", "tracking: {transport: redis}")
	l.OpenProducer(all.Transports())
	e2e.AwaitLog(l.T, limit, l.work(), "host.start")
	due := time.Now().Add(5 * time.Second)
	l.Cancel(l.PublishMany("cancelled", 30, consumer.At(due))...)
	l.Publish("kept", `{}`, consumer.At(due))
	time.Sleep(time.Until(due) - time.Second)
	l.Server.Pause()
	time.Sleep(3 * time.Second)
	l.Server.Resume()
	l.AwaitEmpty("play", limit)
	wantRuns(t, l.ReadLedger(), "kept")
}

func TestUnderOnOutageRunJobsRunTenSecondsIntoATrackingOutage(t *testing.T) {
	simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
		s.start(consumer.WithTracking(s.store, tracking.Options{OnOutage: tracking.OutageRun}))
		s.trackingDown.Store(true)
		s.Publish("first", `{}`)
		s.wantAfter(9 * time.Second)
		s.wantAfter(2*time.Second, "first")
		s.Publish("second", `{}`)
		s.wantAfter(time.Second, "first", "second")
		testenv.Must(t, s.worker.Ready())
		s.wantEmptyQueue()

		s.trackingDown.Store(false)
		time.Sleep(5 * time.Second)
		if job := s.Job("first"); job.State != tracking.StateComplete {
			t.Errorf("after the outage the job is %s", job.State)
		}
		s.Publish("cancelled", `{}`, consumer.Delay(time.Second))
		s.Cancel("cancelled")
		s.wantAfter(5*time.Second, "first", "second")
	})
}

func TestOnOutageWaitHoldsJobsUntilTheStoreReturns(t *testing.T) {
	simulate(t, consumer.QueueConfig{}, func(t *testing.T, s *simulation) {
		s.Cancel(s.PublishMany("cancelled", 10)...)
		s.Publish("kept", `{}`)
		s.trackingDown.Store(true)
		s.start(consumer.WithTracking(s.store, tracking.Options{OnOutage: tracking.OutageWait}))
		s.wantAfter(10 * time.Minute)
		if s.worker.Ready() == nil {
			t.Error("the worker is ready although no job can start")
		}
		s.trackingDown.Store(false)
		s.wantAfter(5*time.Second, "kept")
		testenv.Must(t, s.worker.Ready())
		s.wantEmptyQueue()
	})
}
