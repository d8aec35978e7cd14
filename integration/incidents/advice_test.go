package incidents

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

func TestForgottenOverrideIsNamed(t *testing.T) {
	onShop(t, "backlog_warning: 1m, shutdown_timeout: 1s", func(s *site, _ *result) {
		_, err := fleet.SetConcurrency(1)(s.operator.Fleet, s.ctx, "shop")
		testenv.Must(s.t, err)
		sim.Advance(10 * time.Second)
		s.publish("shop", "slow", 60)
		sim.Advance(2 * time.Minute)
		s.expectAdvice("old_backlog", "its concurrency to 1 instead of 2", "consumer concurrency reset --process=shop")
	})
}

func TestStarvedPriorityIsNamed(t *testing.T) {
	t.Parallel()
	prepare := func(s *site) { s.handlers["work"] = sleepFor(4 * time.Second) }
	onSite(t, onTables, []process{{name: "shop", keys: "priority: levels, backlog_warning: 1m"}}, prepare, func(s *site) {
		publish := func(priority string, jobs int) {
			for range jobs {
				next := newJob("work")
				testenv.Must(s.t, next.Job.Meta.Set("priority", priority))
				testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.ctx, "shop", []core.Outgoing{next})...))
			}
		}
		publish("high", 16)
		s.every(time.Second, func() { publish("high", 1) })
		sim.Advance(5 * time.Second)
		publish("low", 5)
		sim.Advance(2 * time.Minute)
		s.expectAdvice("old_backlog", "jobs of a higher priority", "a process of their own")
	})
}

// onResidentWorkers has one host, whose processes share four workers.
func onResidentWorkers(t *testing.T, test func(*site)) {
	t.Parallel()
	const keys = "concurrency: 10, backlog_warning: 1m, handler_timeout: 1h, shutdown_timeout: 1s"
	processes := []process{{name: "imports", keys: keys, spare: true}, {name: "mail", keys: keys, spare: true}}
	onSite(t, onTables, processes, func(*site) {}, func(s *site) {
		s.startEdited(func(p *sim.Program) {
			p.Registry = core.NewRegistry()
			testenv.Must(s.t, p.Registry.HandlePool("*", sim.NewPool(4, sleepFor(10*time.Minute))))
		}, "imports", "mail")
		s.Config += `handlers: {"*": {worker: {command: [python], count: 4}}}`
		s.operator = s.OpenForTest(s.program(s.State))
		sim.Advance(10 * time.Second)
		test(s)
	})
}

func TestJobsThatHoldTheSharedWorkersAreNamed(t *testing.T) {
	onResidentWorkers(t, func(s *site) {
		s.publish("imports", "csv.import", 4)
		sim.Advance(time.Second)
		s.publish("mail", "mail.send", 20)
		sim.Advance(2 * time.Minute)
		s.expectAdvice("old_backlog:mail", `process imports, whose jobs of type "csv.import"`, "a handlers section of its own")
	})
}

func TestTooFewResidentWorkersAreNamed(t *testing.T) {
	onResidentWorkers(t, func(s *site) {
		s.publish("imports", "csv.import", 20)
		sim.Advance(2 * time.Minute)
		s.expectAdvice("old_backlog:imports", "all resident workers", "raise the count", "if they hang")
	})
}

func TestHostThatStartsAfterARotationHasTheSameConfig(t *testing.T) {
	onShop(t, "", func(s *site, _ *result) {
		withURL := func(url string) string { return strings.Replace(s.Config, "memory://shop", url, 1) }
		s.stopHosts()
		s.startWith(withURL("memory://first:one@shop"), s.usual...)
		s.startWith(withURL("memory://second:two@shop"), s.usual...)
		s.expectHealthyFor(11 * time.Minute)
		s.startWith(withURL("memory://second:two@elsewhere"), s.usual...)
		s.awaitProblem(incident{id: "config_differs", says: []string{"transports.shop"}, threshold: 10 * time.Minute})
	})
}
