package incidents

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// sleepFor returns a handler that succeeds after a time.
func sleepFor(d time.Duration) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		wait.Sleep(ctx, d)
		return ctx.Err()
	}
}

// expectHealthyFor checks the status every ten seconds.
func (s *site) expectHealthyFor(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); sim.Advance(10 * time.Second) {
		summary := status.Check(s.ctx, s.operator.ForStatus(), nil)
		if summary.Status != status.OK {
			s.t.Fatalf("%s before the end: %+v", time.Until(end), summary)
		}
	}
}

func TestHourOfHealthyTrafficWithDeploysIsQuiet(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	processes := []process{
		{name: "mail", keys: "concurrency: 4", schedule: "{every: 1m, process: mail, type: quick}"},
		{name: "exports", keys: "concurrency: 1, handler_timeout: 10m, shutdown_timeout: 3m"},
	}
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	retries := 0
	prepare := func(s *site) {
		s.handlers["export"] = sleepFor(100 * time.Second)
		s.handlers["mail"] = func(context.Context, *core.Job) error {
			mu.Lock()
			defer mu.Unlock()
			if random.IntN(100) > 0 {
				return nil
			}
			retries++
			return errors.New("connection reset")
		}
	}
	onSite(t, onTablesOrBoth, processes, prepare, func(s *site) {
		s.every(2*time.Second, func() { s.publish("mail", "mail", 2) })
		s.every(5*time.Minute, func() { s.publish("exports", "export", 4) })
		for deploy := range 4 {
			s.expectHealthyFor(9 * time.Minute)
			s.Config = strings.Replace(s.Config, "concurrency: "+fmt.Sprint(4+deploy), "concurrency: "+fmt.Sprint(5+deploy), 1)
			for i, old := range s.hosts {
				s.hosts[i] = s.start(s.usual...)
				old.Shutdown()
				s.expectHealthyFor(3 * time.Minute)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if messages := s.chat.all(); len(messages) > 0 || retries < 20 {
			s.t.Errorf("after %d retries the chat has %+v", retries, messages)
		}
	})
}

func TestHourOfNormalLifePostsNothingAndWarnsOnlyOfFailedAttempts(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	var endpoint result
	prepare := func(s *site) {
		s.handlers["webhook"] = endpoint.handle
		s.handlers["export"] = sleepFor(20 * time.Second)
	}
	processes := []process{{name: "shop"}, {name: "limited", keys: "rate_limit: {limit: 30, per: 1m}"}}
	onSite(t, onTablesOrBoth, processes, prepare, func(s *site) {
		deploy := func() {
			for i, old := range s.hosts {
				s.hosts[i] = s.start(s.usual...)
				old.Stop()
			}
		}
		login := "memory://shop"
		scaleAfter := func(rotated string) func() {
			return func() {
				s.Config = strings.Replace(s.Config, login, rotated, 1)
				login = rotated
				s.hosts = append(s.hosts, s.start(s.usual...))
			}
		}
		events := map[int]func(){
			2:  deploy,
			5:  func() { s.publish("shop", "export", 90) },
			8:  deploy,
			15: func() { s.publish("limited", "quick", 100) },
			20: func() {
				endpoint.set(errors.New("connection refused"))
				s.publish("shop", "webhook", 3)
			},
			21: func() { endpoint.set(nil) },
			25: func() { s.publish("shop", "quick", 500) },
			30: scaleAfter("memory://first:one@shop"),
			32: scaleAfter("memory://first:two@shop"),
			34: scaleAfter("memory://second:two@shop"),
			50: deploy,
		}
		s.every(10*time.Second, func() { s.publish("shop", "quick", 1) })
		for minute := range 60 {
			if event := events[minute]; event != nil {
				event()
			}
			sim.Advance(time.Minute)
		}
		s.expectChat()
		for line := range strings.Lines(s.Log.String()) {
			if !strings.Contains(line, "level=INFO") && !strings.Contains(line, "msg=job.retry ") {
				s.t.Errorf("logged: %s", line)
			}
		}
	})
}

func TestJobsThatAreNormallyLongAreNoProblem(t *testing.T) {
	t.Parallel()
	length := 100 * time.Second
	prepare := func(s *site) {
		s.handlers["video"] = func(ctx context.Context, job *core.Job) error { return sleepFor(length)(ctx, job) }
	}
	onSite(t, onTablesOrBoth, []process{{name: "video", keys: "concurrency: 1, handler_timeout: 0s, shutdown_timeout: 1s, backlog_warning: 0s"}}, prepare, func(s *site) {
		length = 100 * time.Second
		s.publish("video", "video", 12)
		s.expectHealthyFor(11 * time.Minute)

		length = time.Hour
		s.publish("video", "video", 2)
		s.expectHealthyFor(3 * time.Minute)
		s.awaitProblem(incident{id: "slots_busy:video", says: []string{"on 2 of 2 hosts"}, threshold: time.Minute})
	})
}

func TestFewJobsThatHangArePostedAfterTheirSecondTimeout(t *testing.T) {
	t.Parallel()
	prepare := func(s *site) { s.handlers["crm.sync"] = sleepFor(time.Hour) }
	jobs := process{name: "jobs", keys: "shutdown_timeout: 1s, handler_timeout: 1m, retry: {max_attempts: 25, base_delay: 1s}"}
	onSite(t, onTables, []process{jobs}, prepare, func(s *site) {
		s.publish("jobs", "crm.sync", 3)
		s.expectHealthyFor(100 * time.Second)
		sim.Advance(time.Minute)
		s.expectPosts("opened warning", "keeps failing, 2 times")
	})
}

func TestHangOfANewTypeIsAProblemOnlyIfOthersWait(t *testing.T) {
	t.Parallel()
	prepare := func(s *site) { s.handlers["crm.sync"] = sleepFor(time.Hour) }
	onSite(t, onTablesOrBoth, []process{{name: "jobs", keys: "shutdown_timeout: 1s"}}, prepare, func(s *site) {
		s.publish("jobs", "crm.sync", 2)
		sim.Advance(time.Second)
		s.publish("jobs", "crm.sync", 2)
		s.expectHealthyFor(40 * time.Second)
		s.publish("jobs", "crm.sync", 20)
		s.publish("jobs", "quick", 20)
		s.awaitProblem(incident{id: "slots_busy:jobs", says: []string{`type "crm.sync" hold all slots`}, threshold: 80 * time.Second})
		// The first jobs time out, and others of their type take the slots.
		for range 30 {
			sim.Advance(10 * time.Second)
			s.expectOnly(incident{id: "slots_busy:jobs"})
		}
	})
}
