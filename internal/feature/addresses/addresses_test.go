package addresses

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const (
	both    = "a: {url: 'memory://a'}, b: {url: 'memory://b'}"
	onlyNew = "b: {url: 'memory://b'}"
)

func configure(w *sim.World, transports, process string) {
	w.Config = "transports: {" + transports + "}\nstate: {store: memory}\ntracking: {store: memory}\nprocesses: {p: {" + process + "}}\n"
}

// onOldBroker runs a test in which the process p is configured for the broker a.
func onOldBroker(t *testing.T, test func(*testing.T, *sim.World, *drivertest.Memory)) {
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		w.Features = []sim.Feature{sim.With(New, fleet.New), sim.With(fleet.New)}
		w.AddBroker("b", drivertest.Republishing())
		configure(w, both, "transport: a, queue: q, priority: levels")
		test(t, w, w.AddBroker("a", drivertest.Republishing()))
	})
}

func start(w *sim.World) *sim.Host {
	handlers := core.NewRegistry()
	testenv.Must(w.T, handlers.Handle("t", func(context.Context, *core.Job) error { return nil }))
	defer sim.Advance(5 * time.Second)
	return w.Start(sim.Program{Registry: handlers})
}

func publish(w *sim.World) {
	client := w.Open(sim.Program{})
	defer client.Close()
	job := &core.Job{V: 1, ID: "1", Type: "t", Attempt: 1, Payload: []byte("{}")}
	testenv.Must(w.T, errors.Join(client.Publishers.Publish(w.T.Context(), "p", []core.Outgoing{{Job: job}})...))
}

// previous returns the one previous address that an operator sees whose config has p on the broker b.
func previous(w *sim.World, transports string) Previous {
	w.T.Helper()
	configure(w, transports, "transport: b, queue: q")
	operator := w.OpenForTest(sim.Program{})
	all, err := sim.Part[*Book](operator).Previous(w.T.Context(), operator.Config().Process("p"))
	if err != nil || len(all) != 1 {
		w.T.Fatalf("the previous addresses are %+v: %v", all, err)
	}
	return all[0]
}

func TestAnAddressKeepsTheSettingsOfItsHosts(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		first := start(w)
		if !previous(w, both).IsServed {
			t.Error("a live host does not count")
		}
		first.Stop()
		configure(w, both, "transport: a, queue: q")
		publish(w)
		old := previous(w, both)
		counts, err := old.Count(t.Context())
		if err != nil || counts != (Counts{Waiting: 1}) || old.IsServed || old.SharesDeadLetters || old.Queue.Priority != core.PriorityLevels {
			t.Errorf("%+v has %+v: %v", old, counts, err)
		}
	})
}

func TestAProducerIsRememberedBeforeAnyHostHasRun(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		publish(w)
		configure(w, both, "transport: a, queue: renamed")
		queues, err := w.OpenForTest(sim.Program{}).Queues.WithPrevious(t.Context(), "p")
		if err != nil || len(queues) != 2 || queues[1].Queue != "q" {
			t.Errorf("the queues are %v: %v", queues, err)
		}
		if previous(w, onlyNew).Unreachable != nil {
			t.Error("a producer's own name for the transport counts as another server")
		}
	})
}

func TestOnlyAnEmptyOrAbandonedAddressMayLeaveTheConfig(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, old *drivertest.Memory) {
		wantMissed := func(when string, want bool) {
			sim.Advance(3 * checkInterval)
			err := previous(w, onlyNew).Unreachable
			if (err != nil) != want {
				t.Errorf("%s: the error is %v", when, err)
			}
		}
		start(w).Stop()
		wantMissed("before a count", true)
		configure(w, both, "transport: b, queue: q")
		start(w)
		wantMissed("while it is empty", false)
		old.Push("q", []byte("{}"))
		wantMissed("after a late publish", true)
		left := previous(w, both)
		testenv.Must(t, left.Abandon(t.Context()))
		wantMissed("once it is abandoned", false)
		configure(w, both, "transport: a, queue: q")
		publish(w)
		wantMissed("after a producer has returned", true)
	})
}

func TestAnEmptyAddressIsForgottenBeforeOneWithJobs(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, old *drivertest.Memory) {
		publish(w)
		for _, want := range []int{1, 0} {
			left := previous(w, both)
			_, err := left.CountAndMark(t.Context())
			testenv.Must(t, err)
			sim.Advance(emptyLifetime + time.Second)
			stored, err := left.book.read(t.Context(), "p")
			if err != nil || len(stored) != want {
				t.Errorf("%d entries, want %d: %v", len(stored), want, err)
			}
			old.Purge("q", 0)
		}
	})
}

// located is a driver that names its server.
type located struct {
	core.Driver
	server string
}

func (l located) Locate(core.Binding) address.Location { return address.Location{Server: l.server} }

func (located) OptionsAt(b core.Binding, _ json.RawMessage, _ bool) (any, error) {
	return b.Options, nil
}

func TestATransportIsKnownByItsServerAndElseByItsName(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		open := func(used, serverOfA, serverOfB string) (*sim.Service, *config.Process) {
			configure(w, both, "queue: q, transport: "+used)
			s := w.OpenForTest(sim.Program{Drivers: map[string]core.Driver{"a": located{server: serverOfA}, "b": located{server: serverOfB}}})
			return s, s.Config().Process("p")
		}
		for _, server := range []string{"before a failover", "old"} {
			s, p := open("a", server, "other")
			e := sim.Part[*Book](s).entryOf(p)
			e.ByHost = true
			testenv.Must(t, sim.Part[*Book](w.OpenForTest(sim.Program{})).rememberLocked(t.Context(), "p", e))
		}
		for name, c := range map[string]struct{ used, a, b, want string }{
			"a new URL":                         {used: "a", a: "new", b: "other"},
			"the old server under another name": {used: "a", a: "new", b: "old", want: "b"},
			"a switch after the failover":       {used: "b", a: "old", b: "other", want: "a"},
		} {
			s, p := open(c.used, c.a, c.b)
			all, err := sim.Part[*Book](s).Previous(t.Context(), p)
			got := ""
			for _, old := range all {
				got += old.Queue.Transport
			}
			if err != nil || got != c.want {
				t.Errorf("%s: the previous transports are %q, want %q: %v", name, got, c.want, err)
			}
		}
	})
}

func TestNoAddressIsKnownWithoutAccessToAStateStore(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		denied := w.State.Connect()
		denied.Intercept(func(context.Context, []state.Call, func() error) error {
			return secret.Denied(errors.New("NOPERM no access to this key"))
		})
		for name, program := range map[string]sim.Program{"denied": {State: denied}, "no store": {Edit: func(cfg *config.Config) { cfg.State = nil }}} {
			s := w.OpenForTest(program)
			queues, err := s.Queues.WithPrevious(t.Context(), "p")
			b := sim.Part[*Book](s)
			if err != nil || len(queues) != 1 || b.WasNeverUsed(t.Context(), "p") {
				t.Errorf("%s: the queues are %v: %v", name, queues, err)
			}
		}
	})
}

func TestAProducerWithoutTrackingLeavesTheStoreAlone(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		w.Config = strings.Replace(w.Config, "tracking: {store: memory}", "", 1)
		publish(w)
		b := sim.Part[*Book](w.OpenForTest(sim.Program{}))
		if !b.WasNeverUsed(t.Context(), "p") {
			t.Error("its address is stored")
		}
	})
}

func TestEachAddressThatTheConfigLacksIsNamed(t *testing.T) {
	onOldBroker(t, func(t *testing.T, w *sim.World, _ *drivertest.Memory) {
		publish(w)
		configure(w, both, "transport: a, queue: second")
		publish(w)
		configure(w, onlyNew, "transport: b, queue: third")
		_, err := w.OpenForTest(sim.Program{}).Queues.WithPrevious(t.Context(), "p")
		if strings.Count(fmt.Sprint(err), "which the config lacks") != 2 {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestADrainingWorkerServesTheAddressWithItsNames(t *testing.T) {
	e := entry{ID: "id", Address: address.Parse("a/redis/q")}
	if !e.isServedBy(fleet.Worker{Transport: "a", Queue: "q"}) || e.isServedBy(fleet.Worker{Transport: "b", Queue: "q"}) {
		t.Error("want only the worker on the same transport")
	}
}
