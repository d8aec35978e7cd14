package manifest

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/tracking"
)

// reading is a View, and the schedules that a program with its config finds.
type reading struct {
	*View
	schedules []schedule.Schedule
}

// readAfter stores the manifests in order, with a pause between them, and reads them.
func readAfter(t *testing.T, pause time.Duration, manifests ...any) (read reading) {
	synctest.Test(t, func(t *testing.T) {
		options := host.Options{
			StateBackend: state.NewMemoryBackend(),
			Drivers:      map[string]core.Driver{storeTransport: drivertest.NewMemory(drivertest.Shape{}).Open()},
			Logger:       slog.New(slog.DiscardHandler),
		}
		s, err := host.Open(StoreConfig("memory://"), options)
		testenv.Must(t, err)
		defer s.Close()
		store, err := s.Stores.State()
		testenv.Must(t, err)
		for i, m := range manifests {
			time.Sleep(pause)
			testenv.Must(t, store.WriteReport(t.Context(), topic, strings.Repeat("w", i+1), lifetime, m))
		}
		featureOf := func(s *host.Roles) *Feature {
			return New(Deps{Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Queues: s.Queues})
		}
		read.View, err = featureOf(s).Read(t.Context())
		testenv.Must(t, err)
		command, err := host.Open(read.Config, options)
		testenv.Must(t, err)
		defer command.Close()
		read.schedules, err = featureOf(command).Schedules(t.Context())
		testenv.Must(t, err)
	})
	return read
}

func workerOf(program, queueName string, concurrency int, options *tracking.Options) manifest {
	return manifest{
		Program:   program,
		Tracking:  options,
		Queues:    []queue{{Process: config.Process{Spec: processes.Spec{Name: queueName, Queue: queueName, Concurrency: concurrency}}}},
		Schedules: []schedule.Schedule{{Name: "sweep-" + queueName, Process: queueName}},
	}
}

func TestTheNewestSettingsOfAQueueApply(t *testing.T) {
	read := readAfter(t, time.Second, workerOf("shop", "orders", 1, nil), workerOf("shop", "orders", 2, nil))
	cfg := read.Config
	if len(cfg.Processes) != 1 || cfg.Processes[0].Concurrency != 2 || len(read.schedules) != 1 || cfg.Tracking != nil {
		t.Errorf("got %+v", cfg)
	}
}

func TestAProgramThatRunsOnWithoutAQueueHasDroppedItsSchedules(t *testing.T) {
	for _, c := range []struct {
		newer     string
		pause     time.Duration
		schedules int
	}{
		{"shop", 2 * writeInterval, 2},
		{"shop", 3 * writeInterval, 1},
		{"mailer", time.Hour, 2},
	} {
		read := readAfter(t, c.pause, workerOf("shop", "archive", 1, nil), workerOf(c.newer, "mails", 1, nil))
		cfg := read.Config
		if len(read.schedules) != c.schedules || len(cfg.Processes) != 2 || cfg.Processes[0].Name != "archive" {
			t.Errorf("%s after %s: got %+v", c.newer, c.pause, cfg)
		}
	}
}

func TestAQueueIsChangedOnlyWithTheTrackingOfItsWorkers(t *testing.T) {
	elsewhere := workerOf("a", "elsewhere", 1, nil)
	elsewhere.TracksElsewhere = true
	view := readAfter(t, time.Second, elsewhere, workerOf("b", "private", 1, &tracking.Options{OmitPayloads: true}),
		workerOf("c", "tracked", 1, &tracking.Options{}), workerOf("d", "untracked", 1, nil))
	for name, isAllowed := range map[string]bool{"tracked": true, "untracked": false, "private": false, "elsewhere": false} {
		step := view.answerChange(host.Replay).Check
		asSource := step(t.Context(), &host.Change{Process: name, Target: "tracked"})
		asTarget := step(t.Context(), &host.Change{Process: "tracked", Target: name})
		if (asSource == nil) != isAllowed || (asTarget == nil) != isAllowed {
			t.Errorf("%s: got %v and %v", name, asSource, asTarget)
		}
	}
	if view.answerChange(host.Cancel).Check != nil {
		t.Error("a cancellation can be refused")
	}
}

func TestTheFirstStoredFormOpensWhole(t *testing.T) {
	const stored = `{"program": "shop", "tracking": {"OmitPayloads": true}, "has_outbox": true,
		"schedules": [{"Name": "sweep", "Cron": "@daily", "Timezone": "Europe/Berlin", "Process": "orders", "Type": "order.sweep"}],
		"queues": [
			{"process": {"Name": "orders", "Queue": "orders", "Ordering": "key", "RetryOrder": "strict", "IdempotencyTTL": 1000000000,
				"RateLimit": {"Limit": 5}, "DeadLetter": {"Driver": "sql"}}, "backlog_warning": 60000000000, "layout": null},
			{"process": {"Name": "events"}, "other_broker": "kafka"},
			{"process": {"Name": "feeds"}, "has_decoder": true}]}`
	view := readAfter(t, time.Second, json.RawMessage(stored))
	cfg := view.Config
	orders := cfg.Process("orders")
	isOrdered := orders.Ordering == core.OrderingKey && orders.RetryOrder == core.RetryStrict
	if !isOrdered || orders.IdempotencyTTL != time.Second || orders.RateLimit.Limit != 5 || orders.BacklogWarning != time.Minute {
		t.Errorf("orders is %+v", orders)
	}
	if !cfg.Tracking.OmitPayloads || view.schedules[0].Timezone != "Europe/Berlin" || len(cfg.Transports) != 2 {
		t.Errorf("the config is %+v", cfg)
	}
	for name, want := range map[string][]Part{"orders": {DeadLetters, Outbox}, "events": {Broker, Outbox}, "feeds": {Broker, Outbox}} {
		var parts []Part
		for _, gap := range view.Gaps {
			if gap.Queue == name {
				parts = append(parts, gap.Part)
			}
		}
		isHidden := cfg.Process(name).Transport == address.HiddenTransport
		if !slices.Equal(parts, want) || isHidden != (want[0] == Broker) {
			t.Errorf("%s has the gaps %v, want %v", name, parts, want)
		}
	}
}
