package features

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

const (
	debounced = `"debounceKey":"k","debounceMs":2000`
	soon      = 3 * time.Second // after the wait
)

func TestBursts(t *testing.T) {
	simulateDebounce(t, "the last job runs after the quiet period", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a")
		s.after(1900 * time.Millisecond)
		s.publish(debounced, "b")
		s.after(1900 * time.Millisecond)
		s.after(200*time.Millisecond, "b")
		if a := s.record("a"); a.State != tracking.StateDiscarded || a.Error != "superseded by job b" {
			t.Errorf("a is %s: %s", a.State, a.Error)
		}
		s.publish(debounced, "c")
		s.after(1900*time.Millisecond, "b")
		s.after(200*time.Millisecond, "b", "c")
	})
	simulateDebounce(t, "a mixed batch with the default wait", "debounce: {wait: 2s}", func(t *testing.T, s *debounceSimulation) {
		s.work()
		const k = `"debounceKey":7`
		testenv.Must(t, s.send(s.job("a", k), s.job("b", k), s.job("unique", `"uniqueKey":"u"`), s.job("c", k), s.job("other", `"debounceKey":"l","debounceMs":1000`)))
		if state := s.record("c").State; state != tracking.StateDelayed {
			t.Errorf("c is %s", state)
		}
		s.after(soon, "unique", "other", "c")
	})
	simulateDebounce(t, "jobs with one id", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a", "a", "a")
		s.after(soon, "a")
	})
	simulateDebounce(t, "a backlog of days", "", func(_ *testing.T, s *debounceSimulation) {
		s.publish(debounced, "a", "b", "c")
		time.Sleep(26 * time.Hour)
		s.work()
		s.after(soon, "c")
	})
	simulateDebounce(t, "publishes during a run give one later run", "debounce: {max_wait: 2s}", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a:slow")
		for _, id := range []string{"b", "c", "d"} {
			s.after(soon, "a")
			s.publish(debounced, id)
		}
		s.after(2900*time.Millisecond, "a")
		s.after(time.Minute, "a", "d")
	})
}

func TestMaximumWait(t *testing.T) {
	burst := func(s *debounceSimulation, from, to int) { // one job a second
		for i := from; i < to; i++ {
			s.publish(debounced+`,"debounceMaxMs":4500`, strconv.Itoa(i))
			time.Sleep(time.Second)
		}
	}
	simulateDebounce(t, "ends each burst with its latest job", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		burst(s, 0, 12)
		s.after(0, "4", "9")
		s.after(soon, "4", "9", "11")
	})
	simulateDebounce(t, "holds when deliveries are late", "", func(_ *testing.T, s *debounceSimulation) {
		burst(s, 0, 26)
		s.startHost() // a second host could run 24 first, which supersedes 4
		s.after(500*time.Millisecond, "4", "24")
		s.after(soon, "4", "24", "25")
	})
}

func TestFailures(t *testing.T) {
	simulateDebounce(t, "the newer publish fails", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a")
		s.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Err: errInjected, Times: 1})
		if err := s.send(s.job("b", debounced)); err == nil {
			t.Error("b was confirmed")
		}
		s.after(soon, "a")
	})
	simulateDebounce(t, "the store forgets the key", "", func(_ *testing.T, s *debounceSimulation) {
		forget := s.State.Backup()
		s.work()
		s.publish(debounced, "a")
		time.Sleep(time.Second)
		s.publish(debounced, "b")
		forget()
		s.after(soon, "a", "b")
	})
	simulateDebounce(t, "a job is delivered before its confirmation is recorded", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a")
		s.after(soon, "a")
		s.confirming = func() { s.after(soon, "a", "b") }
		s.publish(debounced, "b")
		s.after(time.Minute, "a", "b")
	})
	simulateDebounce(t, "a late confirmation does not supersede a newer job", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.confirming = func() { s.publish(debounced, "b") }
		s.publish(debounced, "a")
		s.after(soon, "b")
	})
	simulateDebounce(t, "a job is superseded just before it gets its lease", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.beforeLease(func() { s.publish(debounced, "b") })
		s.publish(debounced, "a")
		s.after(2*soon, "b")
	})
	simulateDebounce(t, "a repeated publish runs once", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		for range 2 {
			s.publish(debounced+`,"publishId":"row1"`, "a")
			s.publish(debounced+`,"publishId":"row2"`, "b")
			time.Sleep(time.Second)
		}
		s.after(soon, "b")
		if s.record("b").State != tracking.StateComplete {
			t.Errorf("b is %s", s.record("b").State)
		}
	})
	simulateDebounce(t, "a repeat that supersedes another job runs again", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced+`,"publishId":"row1"`, "a:slow")
		s.after(soon, "a")
		s.publish(debounced, "b")
		s.publish(debounced+`,"publishId":"row1"`, "a:slow")
		s.after(time.Minute, "a", "a")
	})
	for _, hangs := range []bool{false, true} {
		simulateDebounce(t, fmt.Sprint("other jobs go on while the store is down, hanging=", hangs), "", func(t *testing.T, s *debounceSimulation) {
			s.work()
			for i := range 100 {
				s.publish(debounced, strconv.Itoa(i))
			}
			s.State.Down.Store(true)
			s.State.Hangs.Store(hangs)
			s.after(10 * time.Second)
			errs := s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{s.job("refused", debounced), s.job("plain", "")})
			if !errors.Is(errs[0], core.ErrUnavailable) || errs[1] != nil {
				t.Errorf("got %v", errs)
			}
			s.after(100*time.Millisecond, "plain")
			s.State.Down.Store(false)
			s.State.Hangs.Store(false)
			s.after(9*time.Second, "plain") // without a list of hosts, the grace period takes 10 s
			s.after(6*time.Second, "plain", "99")
		})
	}
}

func TestLaterDeliveries(t *testing.T) {
	simulateDebounce(t, "a retry runs unless it is superseded", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a:retry")
		s.after(2*time.Minute, "a", "a")
		s.publish(debounced, "b:retry")
		s.after(soon, "a", "a", "b")
		s.publish(debounced, "c")
		s.after(2*time.Minute, "a", "a", "b", "c")
	})
	simulateDebounce(t, "a finished job runs again on request", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "superseded", "dead:fail")
		s.after(soon, "dead")
		s.publish(debounced, "c")
		testenv.Must(t, s.jobs.Retry(t.Context(), "superseded"))
		s.after(500*time.Millisecond, "dead", "superseded")
		testenv.Must(t, s.jobs.Retry(t.Context(), "dead"))
		s.after(time.Minute, "dead", "superseded", "dead", "c")
	})
	simulateDebounce(t, "a republished job keeps its place", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a", "b")
		testenv.Must(t, errors.Join(s.jobs.Retry(t.Context(), "a"), s.jobs.Retry(t.Context(), "b")))
		s.after(500*time.Millisecond, "b")
		s.after(time.Minute, "b")
	})
	simulateDebounce(t, "cancelling the last job cancels its burst", "", func(t *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a", "b")
		testenv.Must(t, s.jobs.Cancel(t.Context(), "b"))
		s.after(soon)
		s.publish(debounced, "c")
		s.after(soon, "c")
	})
	simulateDebounce(t, "a foreign job runs at once and alone", "", func(_ *testing.T, s *debounceSimulation) {
		s.work()
		s.publish(debounced, "a")
		s.broker.Push("p", s.job("foreign:slow", debounced).Job.Append(nil))
		s.after(9*time.Second, "foreign")
		s.after(soon, "foreign", "a")
	})
}

func TestInvalidOptions(t *testing.T) {
	for i, c := range []struct {
		process, meta, want string
		delay               time.Duration
	}{
		{meta: debounced + `,"uniqueKey":"u"`, want: "debounceKey uniqueKey"},
		{meta: debounced, delay: time.Second, want: "debounceKey delay"},
		{meta: debounced, process: "ordering: queue\n    retry_order: relaxed\n    concurrency: 1", want: "debounceKey ordering"},
		{meta: debounced + `,"partitionKey":"p"`, process: "ordering: key", want: "debounceKey partitionKey"},
		{meta: debounced + `,"deadline":1700000000000`, want: "deadline debounceMs"},
		{meta: debounced, process: "debounce: {max_wait: 1s}", want: "max_wait debounceMs"},
		{meta: debounced + `,"debounceMaxMs":-1`, want: "debounceMaxMs milliseconds"},
		{meta: `"debounceKey":"k"`, want: "debounceKey debounceMs"},
		{meta: `"debounceKey":"","debounceMs":5`, want: "debounceKey debounceMs"},
		{meta: `"debounceKey":{},"debounceMs":5`, want: "debounceKey string"},
		{meta: `"debounceKey":"k","debounceMs":"5s"`, want: "debounceMs milliseconds"},
		{meta: `"debounceKey":"k","debounceMs":"NaN"`, want: "debounceMs milliseconds"},
		{meta: `"debounceKey":"k","debounceMs":1e30`, want: "debounceMs year"},
		{meta: `"uniqueKey":"u","uniqueUntil":"done"`, want: "uniqueUntil finished"},
		{meta: `"uniqueUntil":"finished"`, want: "uniqueUntil uniqueKey"},
	} {
		simulateDebounce(t, fmt.Sprint(i, " ", c.want), c.process, func(t *testing.T, s *debounceSimulation) {
			invalid := s.job("invalid", c.meta)
			invalid.Delay = c.delay
			errs := s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{s.job("valid", ""), invalid})
			if len(errs) != 2 || !errors.Is(errs[0], core.ErrNotSent) || !errors.Is(errs[1], host.ErrInvalid) || s.broker.Held("p").Waiting() > 0 {
				t.Fatalf("got %v", errs)
			}
			for word := range strings.FieldsSeq(c.want) {
				if !strings.Contains(errs[1].Error(), word) {
					t.Errorf("%q does not name %s", errs[1], word)
				}
			}
		})
	}
}

func TestCancellingJobsOfABurstKeepsItsMaximumWait(t *testing.T) {
	simulateDebounce(t, "behind a backlog", "debounce: {wait: 1s, max_wait: 3s}", func(t *testing.T, s *debounceSimulation) {
		s.broker.Pause("p")
		s.work()
		for i := range 120 { // 24 s
			s.publish(`"debounceKey":"k"`, strconv.Itoa(i))
			if i < 18 {
				testenv.Must(t, s.jobs.Cancel(t.Context(), strconv.Itoa(i)))
			}
			if i == 20 {
				s.broker.Resume("p")
			}
			time.Sleep(200 * time.Millisecond)
			s.mu.Lock()
			runs := len(s.started)
			s.mu.Unlock()
			if (i == 38 && runs == 0) || (i == 119 && runs < 5) {
				t.Fatalf("%d runs after job %d", runs, i)
			}
		}
	})
}
