package incidents

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// expectAdvice looks for texts in the message, remedy and command of the only problem.
func (s *site) expectAdvice(id string, texts ...string) {
	s.t.Helper()
	s.expectOnly(incident{id: id})
	p := s.problems()[0]
	advice := p.Message + "; " + p.Remedy + "; " + p.Command
	for _, text := range texts {
		if !strings.Contains(advice, text) {
			s.t.Errorf("%q is not in: %s", text, advice)
		}
	}
	if strings.Contains(advice, "add hosts or raise") {
		s.t.Errorf("more capacity is advised: %s", advice)
	}
}

func TestBatchThatWillSoonBeGoneIsListedButNotPosted(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.publish("shop", "slow", 28)
		sim.Advance(6 * time.Minute)
		s.expectAdvice("old_backlog", "gone in about", "wait;")
		sim.Advance(5 * time.Minute)
		s.expectChat()
	})
}

func TestBacklogThatShrinksSlowlyOrNotAtAllIsPosted(t *testing.T) {
	t.Parallel()
	for name, arrivals := range map[string]int{"slowly": 0, "not at all": 8} {
		t.Run(name, func(t *testing.T) {
			onShop(t, "shutdown_timeout: 1s", func(s *site, _ *result) {
				s.publish("shop", "slow", 200-20*arrivals)
				s.every(140*time.Second, func() { s.publish("shop", "slow", arrivals) })
				sim.Advance(8 * time.Minute)
				s.expectPosts("opened warning", "old_backlog", "add hosts")
			})
		})
	}
}

func TestFewJobsArePostedOnlyIfTheyFailForOverAMinute(t *testing.T) {
	t.Parallel()
	for _, retry := range []string{"base_delay: 1s", "base_delay: 1s, jitter: 0", "type: fixed, base_delay: 5s"} {
		t.Run(retry, func(t *testing.T) {
			onShop(t, "retry: {max_attempts: 100, "+retry+"}", func(s *site, r *result) {
				r.set(errors.New("connection refused"))
				s.publish("shop", "shop.pay", 3)
				sim.Advance(time.Minute)
				s.expectOnly(incident{id: "jobs_failing"})
				r.set(nil)
				sim.Advance(10 * time.Minute)
				s.expectChat()

				r.set(errors.New("connection refused"))
				s.publish("shop", "shop.pay", 3)
				sim.Advance(3 * time.Minute)
				s.expectChat("open jobs_failing:shop:shop.pay")
			})
		})
	}
}

func TestSenderForCriticalIncidentsPostsThoseAndTheirEnds(t *testing.T) {
	onShop(t, "", func(s *site, r *result) {
		r.set(core.Fail(errors.New("card declined")))
		s.publish("shop", "shop.before", 1)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning")
		s.stopHosts()
		s.Config = strings.Replace(s.Config, "notify: {", "notify: {severity: critical, ", 1)
		s.start(s.usual...)

		r.set(core.Fail(errors.New("undefined method")))
		s.publish("shop", "shop.pay", 1)
		// Hosts report a burst within a second. The extra time keeps the next check from falling into that second.
		sim.Advance(5*time.Minute + 5*time.Second)
		s.expectPosts("opened warning")
		s.publish("shop", "shop.pay", 50)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning, opened critical", `of type "shop.pay" died`)
		sim.Advance(20 * time.Minute)
		s.expectPosts("opened warning, opened critical, ended warning, ended critical")
	})
}

func TestSteadyFailuresDoNotGetWorse(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, err := range []error{core.Fail(errors.New("card declined")), errors.New("HTTP 503")} {
		for _, interval := range []time.Duration{3 * time.Second, 25 * time.Second} {
			t.Run(fmt.Sprint(err, " every ", interval), func(t *testing.T) {
				onShop(t, "", func(s *site, r *result) {
					r.set(err)
					s.every(interval, func() { s.publish("shop", "shop.pay", 1) })
					s.await(3*time.Minute, "the first post", func() bool { return len(s.chat.all()) > 0 })
					s.silence(s.chat.all()[0].ID, 2*time.Hour)
					sim.Advance(17 * time.Minute)
					if all := s.chat.all(); len(all) != 1 || s.firstIncident().SilencedUntil.IsZero() {
						s.t.Fatalf("the silence has ended: %#v", all)
					}
					s.publish("shop", "shop.pay", 1000)
					s.await(2*time.Minute, "a burst lifts the silence", func() bool { return s.chat.count("worse", "") > 0 })
				})
			})
		}
	}
}
