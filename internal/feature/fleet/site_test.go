package fleet

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/processes"
)

// site is an operator's client and any number of hosts, on the virtual clock.
type site struct {
	*sim.World
	ctx      context.Context
	broker   *drivertest.Memory
	operator *sim.Service
}

const siteConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes:
  p: {transport: broker, queue: p, concurrency: 2}
`

func onSite(t *testing.T, test func(*testing.T, *site)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		w.Config, w.Features = siteConfig, []sim.Feature{sim.With(New)}
		s := &site{World: w, ctx: t.Context(), broker: w.AddBroker("broker", drivertest.Republishing())}
		s.operator = w.OpenForTest(sim.Program{Role: host.RoleClient})
		test(t, s)
	})
}

// start waits for the start of a host, and returns it with its connection to the store.
func (s *site) start() (*sim.Host, *sim.Store) {
	connection := s.State.Connect()
	h := s.startOn(connection)
	sim.Advance(2 * pollInterval)
	return h, connection
}

// startOn runs a host whose jobs take ten seconds.
func (s *site) startOn(connection *sim.Store) *sim.Host {
	registry := core.NewRegistry()
	testenv.Must(s.T, registry.Handle("t", func(context.Context, *core.Job) error {
		time.Sleep(10 * time.Second)
		return nil
	}))
	return s.Start(sim.Program{Registry: registry, State: connection})
}

func (s *site) push() { s.broker.Push("p", []byte(`{"jobType":"t"}`)) }

func (s *site) describe() Overview {
	s.T.Helper()
	overview, err := sim.Part[*Feature](s.operator).Describe(s.ctx)
	testenv.Must(s.T, err)
	return overview
}

func (s *site) equal(name string, got, want any) {
	s.T.Helper()
	if !reflect.DeepEqual(got, want) {
		s.T.Fatalf("%s = %+v, want %+v", name, got, want)
	}
}

func (s *site) wantHealth(want ...string) {
	s.T.Helper()
	var got []string
	for _, h := range s.describe().Hosts {
		got = append(got, h.Health)
	}
	s.equal("health", got, want)
}

func TestHostIsListedUntilItHasStopped(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		h, _ := s.start()
		s.wantHealth(HealthOK)
		s.equal("configured concurrency", s.describe().Hosts[0].Processes[0].Concurrency, 2)
		s.push()
		sim.Advance(time.Second)
		h.Shutdown()
		sim.Advance(heartbeatInterval + pollInterval)
		s.wantHealth(HealthStopping)
		h.Stop()
		s.wantHealth()
	})
}

func TestSilentHostIsLostAndLaterForgotten(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.start()
		h, connection := s.start()
		connection.Hangs.Store(true)
		sim.Advance(lostAfter + time.Second)
		paused, err := sim.Part[*Feature](s.operator).Pause(s.ctx, "p")
		testenv.Must(s.T, err)
		s.equal("live and lost hosts", []int{paused.Hosts, paused.LostHosts}, []int{1, 1})

		began := time.Now()
		h.Stop()
		s.equal("the shutdown waits for the store", time.Since(began) >= leaveTimeout, false)
		sim.Advance(lostRetention)
		s.wantHealth(HealthOK)
	})
}

func TestIdleHostWritesOnlyItsHeartbeats(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		_, connection := s.start()
		sim.Advance(heartbeatInterval) // The search for a predecessor ends.
		connection.Calls.Store(0)
		sim.Advance(4 * heartbeatInterval)
		s.equal("calls", connection.Calls.Load(), int64(4*heartbeatInterval/pollInterval+4))
	})
}

func TestHostsReadNoHeartbeatsWhileNoneIsSilent(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.start()
		h, _ := s.start()
		a := sim.Part[*Feature](h.Service).agent
		sim.Advance(2 * heartbeatInterval)
		fresh := newAgent(sim.Part[*Feature](h.Service))
		counted := &rosterCounter{store: a.store}
		fresh.store = counted
		for range 3 {
			fresh.forgetPredecessors(s.ctx, HostStatus{})
			fresh.forgetReplaced(s.ctx)
			sim.Advance(heartbeatInterval)
		}
		s.equal("reads of the list", counted.reads, 0)
		s.equal("the search has ended", fresh.predecessorsForgotten, true)
	})
}

type rosterCounter struct {
	store
	reads int
}

func (c *rosterCounter) readRoster(ctx context.Context) (roster, error) {
	c.reads++
	return c.store.readRoster(ctx)
}

func TestOverridesReachRunningAndLaterHosts(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.start()
		scaled, err := SetConcurrency(5)(sim.Part[*Feature](s.operator), s.ctx, "p")
		testenv.Must(s.T, err)
		s.equal("complied and slots", []int{scaled.Complied, scaled.Slots}, []int{1, 5})
		paused, err := sim.Part[*Feature](s.operator).Pause(s.ctx, "p")
		testenv.Must(s.T, err)
		s.equal("paused hosts", paused.PausedHosts, 1)
		s.equal("log lines", s.Log.Count("fleet.override_applied"), 2)

		s.push()
		s.start()
		s.equal("ready jobs", len(s.broker.Held("p").Ready), 1)
		s.equal("time of the change is known", s.describe().Overrides[0].ChangedAt.IsZero(), false)
	})
}

func TestHostsRestoreOverridesThatTheStoreHasLost(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		forget := s.State.Backup()
		s.start()
		_, err := sim.Part[*Feature](s.operator).Pause(s.ctx, "p")
		testenv.Must(s.T, err)
		forget()
		sim.Advance(2 * pollInterval)
		s.equal("paused", sim.Part[*Feature](s.operator).IsPaused(s.ctx, "p"), true)
		s.equal("warnings", s.Log.Count("fleet.overrides_restored"), 1)
	})
}

func TestInvalidOverridesAreRefused(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		for _, c := range []struct {
			change  ChangeFunc
			process string
			want    error
		}{
			{SetConcurrency(0), "p", host.ErrInvalid},
			{(*Feature).Pause, strings.Repeat("x", maxNameBytes+1), host.ErrInvalid},
			{(*Feature).Pause, "unknown", host.ErrUnknownProcess},
		} {
			_, err := c.change(sim.Part[*Feature](s.operator), s.ctx, c.process)
			s.equal(fmt.Sprint(err, " has its class"), errors.Is(err, c.want), true)
		}
	})
}

func TestQueueWithJobsAndNoWorkerIsReported(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.equal("warnings", s.describe().Warnings, []Warning{})
		for _, jobs := range []string{"1 job", "2 jobs"} {
			s.push()
			want := Warning{Kind: WarningNoWorker, Process: "p", Message: "process p has " + jobs + " and no live worker"}
			s.equal("warnings", s.describe().Warnings, []Warning{want})
		}
		s.Config = strings.Replace(siteConfig, "  p:", "  renamed:", 1)
		s.start()
		s.equal("warnings while another process has the queue", s.describe().Warnings, []Warning{})
	})
}

func TestHostWithAnotherConfigIsNamed(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.start()
		s.Config = strings.Replace(siteConfig, "concurrency: 2", "concurrency: 2, enabled: true", 1)
		s.start()
		s.equal("warnings", s.describe().Warnings, []Warning{})
		s.Config = strings.Replace(siteConfig, "concurrency: 2", "concurrency: 3", 1)
		s.start()
		warning := s.describe().Warnings[0]
		s.equal("hosts", len(warning.HostIDs), 1)
		s.equal(warning.Message, strings.HasSuffix(warning.Message, "hosts in processes.p"), true)
	})
}

func TestWorkersAreCountedOnce(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		h, _ := s.start()
		s.start()
		workers, seesAll := sim.Part[*Feature](h.Service).ReadWorkers(s.ctx)
		worker := Worker{Process: "p", Transport: "broker", Queue: "p", Fetching: true}
		worker.AddressID = h.Service.Queues.AddressID(h.Service.Config().Process("p"))
		s.equal("workers", workers, []Worker{worker, worker})
		s.equal("sees all", seesAll, true)

		s.equal("stopped workers", appendWorker(nil, HostProcess{State: "stopped"}), []Worker(nil))
	})
}

func TestHostWithoutAStateStoreAnswersForItself(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.Config = strings.Replace(siteConfig, "state: {store: memory}", "", 1)
		h, connection := s.start()
		paused, err := sim.Part[*Feature](h.Service).Pause(s.ctx, "p")
		testenv.Must(s.T, err)
		s.equal("scope and hosts", []any{paused.Scope, paused.PausedHosts}, []any{ScopeHost, 1})
		s.equal("calls", connection.Calls.Load(), int64(0))
	})
}

func TestWorkerWithoutAFileIsComparedByItsQueues(t *testing.T) {
	t.Parallel()
	cfg := &config.Config{Processes: []*config.Process{{}}}
	cfg.Processes[0].Name = "p"
	parts := configParts(cfg, []processes.ProcessStatus{{Name: "p"}})
	if len(parts) != 1 || parts["queue p"] == "" {
		t.Errorf("got %v", parts)
	}
}

func TestLongListsOfNamesAreCut(t *testing.T) {
	t.Parallel()
	if got := enumerate(strings.Fields("a b c d e f g")); got != "a, b, c, d, e and 2 more" {
		t.Errorf("got %s", got)
	}
}

func TestAnswerSaysWhetherItCoversAllHosts(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.equal("scope with a store", s.describe().Scope, ScopeAllHosts)
		s.Config = strings.Replace(siteConfig, "state: {store: memory}", "", 1)
		idle := s.OpenForTest(sim.Program{Role: host.RoleHost})
		s.push()
		overview, err := sim.Part[*Feature](idle).Describe(s.ctx)
		testenv.Must(s.T, err)
		s.equal("warning", overview.Warnings[0].Message, "process p has 1 job and no live worker on this host")
	})
}

func TestOverridesFailAtOnceAfterATimeout(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.State.Hangs.Store(true)
		sim.Part[*Feature](s.operator).IsPaused(s.ctx, "p")
		began := time.Now()
		_, err := sim.Part[*Feature](s.operator).Overrides(s.ctx)
		s.equal("unavailable and wait", []any{errors.Is(err, core.ErrUnavailable), time.Since(began)}, []any{true, time.Duration(0)})
	})
}

func TestHostWhoseBrokerIsDownIsDegraded(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.broker.Down()
		s.start()
		s.wantHealth(HealthDegraded)
	})
}

func TestHostsMayDifferInTheirOwnSectionsOnly(t *testing.T) {
	t.Parallel()
	positions := map[string]int{"a": 0, "a.b": 1, "late": maxProcessParts}
	for key, want := range map[string]string{
		"admin.listen": "", "tracking.retention": "tracking", "processes.a.b.enabled": "",
		"processes.a.retry.base_delay": "processes.a", "processes.a.b.queue": "processes.a.b", "processes.late.queue": "processes",
	} {
		if got := partOf(positions, key); got != want {
			t.Errorf("%s is in the part %q, want %q", key, got, want)
		}
	}
}

func TestUnreadableHeartbeatIsIgnored(t *testing.T) {
	t.Parallel()
	if beat, ok := parseHeartbeat("1000 {", time.UnixMilli(1000)); ok {
		t.Errorf("got %+v", beat)
	}
}
