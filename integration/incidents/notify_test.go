package incidents

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
)

// crowded is an incident that any test can switch on and off.
var crowded = incident{id: "broker_full:other"}

func onEmptySite(t *testing.T, test func(*site)) {
	t.Parallel()
	onSite(t, wired.RunOnEitherStore, nil, func(*site) {}, test)
}

func (s *site) expectChat(want ...string) {
	s.t.Helper()
	var got []string
	for _, m := range s.chat.all() {
		got = append(got, m.String())
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("the chat has %q, want %q", got, want)
	}
}

func TestNewHostsAnnounceTheEndButNotTheProblemAgain(t *testing.T) {
	onEmptySite(t, func(s *site) {
		end := switchOn(&s.brokers["other"].full)
		s.awaitProblem(crowded)
		s.hosts[0].kill()
		s.hosts[1].Stop()
		s.start("other")
		sim.Advance(3 * time.Minute)
		end()
		sim.Advance(90 * time.Second)
		s.expectChat("open broker_full:other", "ended broker_full:other")
	})
}

func TestLossOfEitherHostIsAnnouncedByTheOther(t *testing.T) {
	t.Parallel()
	for _, lost := range []int{0, 1} {
		onSite(t, wired.RunOnEitherStore, nil, func(*site) {}, func(s *site) {
			s.hosts[lost].kill()
			s.awaitProblem(incident{id: "host_lost", threshold: 10 * time.Second})
		})
	}
}

func TestMessagesWaitForAWebhookThatIsDown(t *testing.T) {
	onEmptySite(t, func(s *site) {
		s.chat.answer.Store(http.StatusServiceUnavailable)
		end := switchOn(&s.brokers["other"].full)
		sim.Advance(time.Minute)
		end()
		for i, old := range s.hosts {
			s.hosts[i] = s.start("other")
			old.Stop()
		}
		sim.Advance(5 * time.Minute)
		s.expectOnly(incident{id: "notify_failing"})

		s.chat.answer.Store(0)
		sim.Advance(time.Minute)
		s.expectChat("open broker_full:other", "ended broker_full:other")
		s.expectOnly()
		if s.Log.Count("notify.failed", "HTTP 503") > 3 || s.Log.Count("notify.recovered") != 1 {
			s.t.Errorf("the log has not one line for each change:\n%s", &s.Log)
		}
	})
}

func TestProblemThatComesAndGoesIsAnnouncedOnce(t *testing.T) {
	onEmptySite(t, func(s *site) {
		full := &s.brokers["other"].full
		flap := func(on, off time.Duration) {
			for range 5 {
				full.Store(true)
				sim.Advance(on)
				full.Store(false)
				sim.Advance(off)
			}
		}
		flap(15*time.Second, 25*time.Second)
		s.expectChat()
		flap(40*time.Second, 40*time.Second)
		s.expectChat("open broker_full:other")
	})
}

func TestEndIsAnnouncedAfterTheStoreHasLostItsData(t *testing.T) {
	onEmptySite(t, func(s *site) {
		restore := s.State.Backup()
		end := switchOn(&s.brokers["other"].full)
		s.awaitProblem(crowded)
		sim.Advance(time.Second)
		restore()
		sim.Advance(2 * time.Minute)
		end()
		sim.Advance(90 * time.Second)
		if ended := s.chat.count("ended", crowded.id); ended != 1 {
			s.t.Errorf("the end is announced %d times", ended)
		}
	})
}

func TestFullStoreIsOneProblem(t *testing.T) {
	onEmptySite(t, func(s *site) {
		s.failStore(redisError("OOM command not allowed when used memory > 'maxmemory'"))
		full := incident{id: "store_full:state", shared: true}
		s.awaitProblem(full)
		sim.Advance(3 * time.Minute)
		s.expectOnly(full)
		s.failStore(nil)
		sim.Advance(2 * time.Minute)
		s.expectOnly()
		s.expectMessages([]incident{full})
	})
}

func TestNextSenderKnowsWhatAnotherProblemHasExplained(t *testing.T) {
	t.Parallel()
	guarded := incidents[slices.IndexFunc(incidents, func(i incident) bool { return i.name == "guarded" })]
	var isFixed atomic.Bool
	prepare := func(s *site) {
		s.handlers[guarded.name] = func(ctx context.Context, job *core.Job) error {
			if isFixed.Load() {
				return nil
			}
			return guarded.fault(ctx, job)
		}
	}
	onSite(t, onTables, []process{guarded.process}, prepare, func(s *site) {
		s.publish(guarded.name, guarded.name, 30)
		s.awaitProblem(guarded)
		sim.Advance(30 * time.Second)
		for _, old := range s.hosts {
			old.Stop()
		}
		isFixed.Store(true)
		_, err := s.operator.Breakers.Close(s.ctx, breaker.Change{Process: guarded.name, Key: &guarded.name})
		testenv.Must(s.t, err)
		s.start(s.usual...)
		sim.Advance(10 * time.Minute)
		s.expectChat("open breaker_open:guarded", "ended breaker_open:guarded")
	})
}
