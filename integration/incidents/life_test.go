package incidents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// result is what a handler returns at present.
type result struct{ atomic.Pointer[error] }

func (r *result) set(err error) { r.Store(&err) }

func (r *result) handle(context.Context, *core.Job) error {
	err := r.Load()
	if err == nil {
		return nil
	}
	return *err
}

// onShop has the process shop, whose types shop.* end with the given result.
func onShop(t *testing.T, keys string, test func(*site, *result)) {
	t.Parallel()
	var current result
	prepare := func(s *site) {
		s.handlers["shop.*"] = current.handle
		s.handlers["slow"] = sleepFor(70 * time.Second)
	}
	onSite(t, onTables, []process{{name: "shop", keys: keys}}, prepare, func(s *site) { test(s, &current) })
}

// expectPosts compares the event and severity of each post, and looks for texts in the last one.
func (s *site) expectPosts(want string, texts ...string) {
	s.t.Helper()
	all := s.chat.all()
	var got []string
	for _, m := range all {
		got = append(got, m.Event+" "+m.Severity)
	}
	lacks := func(text string) bool { return !strings.Contains(all[len(all)-1].Text, text) }
	if strings.Join(got, ", ") != want || slices.ContainsFunc(texts, lacks) {
		s.t.Fatalf("want %q with %q, but the chat has %#v", want, texts, all)
	}
}

// expectListed looks for a text in the messages of the status, which has the errors that posts lack.
func (s *site) expectListed(text string) {
	s.t.Helper()
	problems := s.problems()
	if !slices.ContainsFunc(problems, func(p status.Problem) bool { return strings.Contains(p.Message, text) }) {
		s.t.Errorf("want %q in %+v", text, problems)
	}
}

func (s *site) stopHosts() {
	for _, h := range s.hosts {
		h.Stop()
	}
}

func TestRoutineDeadJobDoesNotHideABadDeploy(t *testing.T) {
	onShop(t, "", func(s *site, r *result) {
		die := func(cause string, jobs int) {
			r.set(core.Fail(errors.New(cause)))
			s.publish("shop", "shop.pay", jobs)
			sim.Advance(time.Second)
		}
		die("card declined", 1)
		sim.Advance(3 * time.Minute)
		s.expectPosts("opened warning", "1 job of")
		die("undefined method", 500)
		die("card declined", 1)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning, worse critical", "502 jobs of")
		s.expectListed("500 of them with: undefined method")
	})
}

func TestOutageOfAServiceIsOnePostThatListsItsTypes(t *testing.T) {
	onShop(t, "", func(s *site, r *result) {
		r.set(errors.New("HTTP 503"))
		var types []string
		for i := range 30 {
			types = append(types, fmt.Sprintf("shop.%02d", i))
			s.publish("shop", types[i], 5)
		}
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened critical", types...)
		summary := status.Check(s.ctx, s.operator.ForStatus(), nil)
		if len(summary.Problems) != len(types) || len(summary.Incidents) != 1 {
			s.t.Errorf("there are %d problems in %d incidents", len(summary.Problems), len(summary.Incidents))
		}
	})
}

func TestOneFailureAfterARollbackDoesNotReopenTheIncident(t *testing.T) {
	onShop(t, "retry: {type: fixed, base_delay: 20s, max_attempts: 25}", func(s *site, r *result) {
		r.set(errors.New("undefined method"))
		s.publish("shop", "shop.pay", 50)
		sim.Advance(50 * time.Second)
		r.set(nil)
		sim.Advance(200 * time.Second)
		r.set(errors.New("HTTP 503"))
		s.publish("shop", "shop.pay", 1)
		sim.Advance(time.Second)
		r.set(nil)
		s.expectHealthyFor(2 * time.Minute)
		s.expectPosts("opened critical, ended critical")
	})
}

func TestJobsThatWaitForALockAreNoProblem(t *testing.T) {
	onShop(t, "circuit_breaker: {by: type}", func(s *site, r *result) {
		r.set(core.RetryAfter(10*time.Second, errors.New("released")))
		s.publish("shop", "shop.pay", 20)
		s.expectHealthyFor(2 * time.Minute)
	})
}

func TestJobsThatWaitForALimitAreNoProblem(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]string{
		"rate": "rate_limit: {limit: 1, per: 1m}", "rate by type": "rate_limit: {limit: 1, per: 1m, by: type}",
		"concurrency": "concurrency_limit: {limit: 1}", "concurrency by type": "concurrency_limit: {limit: 1, by: type}",
	} {
		t.Run(name, func(t *testing.T) {
			onShop(t, "backlog_warning: 1m, shutdown_timeout: 1s, "+limit, func(s *site, _ *result) {
				s.publish("shop", "slow", 60)
				s.expectHealthyFor(5 * time.Minute)
			})
		})
	}
}

func TestJobBehindABreakerDoesNotHideTheBacklogOfOthers(t *testing.T) {
	onShop(t, "circuit_breaker: {by: type}, backlog_warning: 1m, shutdown_timeout: 1s", func(s *site, _ *result) {
		_, err := s.operator.Breakers.Open(s.ctx, breaker.Change{Process: "shop", Key: new("shop.pay")})
		testenv.Must(s.t, err)
		s.publish("shop", "shop.pay", 1)
		sim.Advance(2 * time.Minute)
		s.expectOnly(incident{id: "breaker_open"})
		s.publish("shop", "slow", 200)
		sim.Advance(3 * time.Minute)
		s.expectOnly(incident{id: "breaker_open"}, incident{id: "old_backlog"})
	})
}

func TestOnlyHostInACrashLoopPostsItsRestarts(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.stopHosts()
		for range 11 {
			h := s.start(s.usual...)
			sim.Advance(8 * time.Second)
			h.kill()
		}
		s.expectPosts("opened critical", "restarted after a crash")
		s.start(s.usual...)
		s.awaitProblem(incident{id: "host_lost:restarts", says: []string{"11 times"}})
	})
}

func TestLossOfTheOnlyHostStaysOpenUntilAWorkerReturns(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		s.traffic.Go(func() { webhook.Run(s.ctx, s.operator.ForWebhook(), &s.chat) }) // This is what consumer serve does.
		s.hosts[0].Stop()
		s.hosts[1].kill()
		sim.Advance(30 * time.Minute)
		s.expectPosts("opened warning", "has been silent")
		s.publish("shop", "quick", 3)
		sim.Advance(65 * time.Minute)
		s.expectPosts("opened warning, worse critical, reminder critical", "3 jobs and no live worker")
		s.start(s.usual...)
		sim.Advance(2 * time.Minute)
		s.expectPosts("opened warning, worse critical, reminder critical, ended critical")
	})
}

func TestPostsKeepTheLimitsOfTheWebhook(t *testing.T) {
	t.Parallel()
	for code, pause := range map[int]time.Duration{http.StatusTooManyRequests: retryAfter, http.StatusGone: time.Minute} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			onShop(t, "", func(s *site, r *result) {
				s.chat.answer.Store(int64(code))
				for _, cause := range strings.Fields("ant bee cat dog eel fox gnu hen ibis jay koi lynx") {
					r.set(core.Fail(errors.New(cause)))
					s.publish("shop", "shop."+cause, 1)
					sim.Advance(time.Millisecond)
				}
				sim.Advance(3 * time.Minute)
				s.expectPace(pause)
				if !strings.Contains(fmt.Sprint(s.problems()), fmt.Sprintf("HTTP %d: channel_is_archived", code)) {
					s.t.Errorf("the reason is not among %+v", s.problems())
				}
				s.chat.answer.Store(0)
				sim.Advance(3 * time.Minute)
				s.expectPace(time.Second)
				s.expectPosts(strings.Repeat("opened warning, ", 11)+"opened warning", "when: since 20")
			})
		})
	}
}

// expectPace checks the time between all requests, of which there must be several.
func (s *site) expectPace(atLeast time.Duration) {
	s.t.Helper()
	s.chat.mu.Lock()
	defer s.chat.mu.Unlock()
	times := s.chat.requestedAt
	if len(times) < 2 {
		s.t.Fatalf("there were %d requests", len(times))
	}
	for i, at := range times[1:] {
		if at.Sub(times[i]) < atLeast {
			s.t.Errorf("request %d came after %s, want at least %s", i+2, at.Sub(times[i]), atLeast)
		}
	}
}
