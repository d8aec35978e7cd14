package features

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

var idempotent = consumer.QueueConfig{IdempotencyTTL: time.Hour, HandlerTimeout: time.Hour, MaxDefers: 1}

func TestOnlySuccessMarksAKeyDone(t *testing.T) {
	cause := errors.New("no luck")
	for name, outcome := range map[string]func() error{
		"retry":   func() error { return consumer.RetryAfter(time.Hour, cause) },
		"defer":   func() error { return consumer.DeferAfter(time.Hour, cause) },
		"fail":    func() error { return consumer.Fail(cause) },
		"discard": func() error { return consumer.Discard(cause) },
		"panic":   func() error { panic(cause) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, idempotent, func(_ *testing.T, s *simulation) {
				s.handle = func(job *core.Job) error {
					if job.ID == "unsuccessful" {
						return outcome()
					}
					return nil
				}
				s.start()
				for _, id := range []string{"unsuccessful", "successful", "duplicate"} {
					s.Publish(id, `{}`, consumer.IdempotencyKey("k"))
					time.Sleep(50 * time.Millisecond)
				}
				s.wantAfter(time.Minute, "unsuccessful", "successful")
			})
		})
	}
}

func TestDuplicateWaitsForAsLongAsTheFirstJobRuns(t *testing.T) {
	for name, c := range map[string]struct {
		result error
		runs   []string
		state  tracking.State
	}{
		"first succeeds": {nil, []string{"first"}, tracking.StateDiscarded},
		"first fails":    {consumer.Fail(errors.New("no luck")), []string{"first", "duplicate"}, tracking.StateComplete},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, idempotent, func(t *testing.T, s *simulation) {
				s.handle = func(job *core.Job) error {
					if job.ID != "first" {
						return nil
					}
					time.Sleep(10 * time.Minute)
					return c.result
				}
				s.start()
				s.Publish("first", `{}`, consumer.IdempotencyKey("k"))
				s.Publish("duplicate", `{}`, consumer.IdempotencyKey("k"))
				s.wantAfter(10*time.Minute-time.Second, "first")
				if job := s.Job("duplicate"); job.State.Finished() || job.Reason != "idempotency key in use" {
					t.Errorf("the duplicate is %s with reason %q", job.State, job.Reason)
				}
				s.wantAfter(5*time.Second, c.runs...)
				if job := s.Job("duplicate"); job.State != c.state || job.Attempt > 1 {
					t.Errorf("the duplicate is %s at attempt %d, want %s", job.State, job.Attempt, c.state)
				}
			})
		})
	}
}

func TestLateSuccessOfAStuckHandlerMarksItsKeyDone(t *testing.T) {
	queue := idempotent
	queue.HandlerTimeout, queue.Retry = time.Second, consumer.RetryPolicy{BaseDelay: 3 * time.Minute}
	simulate(t, queue, func(t *testing.T, s *simulation) {
		s.handle = func(*core.Job) error {
			time.Sleep(time.Minute)
			return nil
		}
		s.start()
		s.Publish("stuck", `{}`)
		time.Sleep(50 * time.Second)
		if job := s.Job("stuck"); job.State != tracking.StateFailed {
			t.Errorf("the job is %s, want a pending retry", job.State)
		}
		s.wantAfter(5*time.Minute, "stuck")
		s.wantEmptyQueue()
	})
}

func TestPoisonJobReachesMaxCrashesWithIdempotency(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l := newLab(t, b, "idempotency: {ttl: 1h}")
		l.Edit("max_crashes: 3", "max_crashes: 2")
		l.Publish("poison", `{"do":["KILL"]}`)
		worker := l.work()
		e2e.Eventually(t, 2*limit, "the job is dead", func() bool { // each crash leaves a lease to expire
			if worker.Exited() {
				worker = l.work()
			}
			return l.Job("poison").State == tracking.StateDead
		})
		l.awaitDeadLetter()
		job, runs := l.Job("poison"), l.ReadLedger()
		if job.Reason != jobrun.ReasonCrashed || len(runs) < 2 || runs[len(runs)-1].Attempt != 1 {
			t.Errorf("dead with reason %q after the runs %+v", job.Reason, runs)
		}
	})
}

func TestMoveSaysThatIdempotencyKeysAreNotMoved(t *testing.T) {
	t.Parallel()
	l := newLab(t, newRedis(t), "idempotency: {ttl: 1h}")
	l.Edit("processes:\n", "processes:\n  other: {transport: redis, queue: other, idempotency: {ttl: 1h}}\n")
	l.Publish("A", `{}`)
	if out := l.command("move", "--from=play", "--to=other"); !strings.Contains(out, "idempotency keys, unique keys and limits of play are not moved") {
		t.Errorf("move printed no note:\n%s", out)
	}
	e2e.SameIDs(t, "moved jobs", l.Contents("other").Ready, []string{"A"})
}
