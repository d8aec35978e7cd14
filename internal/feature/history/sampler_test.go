package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// fleet has programs whose broker reports a chosen backlog of p, and counts how often it is asked for that.
type fleet struct {
	*sim.World
	t             *testing.T
	broker        *drivertest.Memory
	ready, counts atomic.Int64
}

// member is a program of a fleet, and its driver.
type member struct {
	sim.Driver
	fleet            *fleet
	host             *sim.Host
	store            *sim.Store
	isCutOff, isSlow atomic.Bool
}

const otherBacklog = 3

func (m *member) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	switch {
	case m.isCutOff.Load():
		return core.QueueStats{}, errors.New("unreachable")
	case b.Queue != "p":
		return core.QueueStats{Ready: new(int64(otherBacklog))}, nil
	case m.isSlow.Load():
		<-ctx.Done()
		return core.QueueStats{}, ctx.Err()
	}
	m.fleet.counts.Add(1)
	return core.QueueStats{Ready: new(m.fleet.ready.Load())}, nil
}

func inFleet(t *testing.T, test func(*testing.T, *fleet)) {
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		w.Config = hostConfig
		w.Features = []sim.Feature{sim.With(New), func(s *sim.Service) (host.Attachment, error) { return metrics.Feature(s.Roles) }}
		f := &fleet{World: w, t: t, broker: w.AddBroker("broker", drivertest.Republishing())}
		f.ready.Store(1_000_000)
		test(t, f)
	})
}

func (f *fleet) connect(p *sim.Program) *member {
	m := &member{Driver: sim.Connect(f.broker), fleet: f, store: f.State.Connect()}
	p.Drivers = map[string]core.Driver{"broker": m}
	p.State = m.store
	return m
}

func (f *fleet) start(hosts int, p sim.Program) (all []*member) {
	p.Registry = core.NewRegistry()
	testenv.Must(f.t, p.Registry.Handle("t", func(context.Context, *core.Job) error { return nil }))
	for range hosts {
		m := f.connect(&p)
		m.host = f.Start(p)
		all = append(all, m)
		sim.Advance(1700 * time.Millisecond)
	}
	return all
}

// scrape returns the gauges of p.
func (m *member) scrape() map[string]float64 {
	exporter := m.host.Service.Runner.Exporter().(*metrics.Metrics)
	families, err := exporter.Registry().Gather()
	testenv.Must(m.fleet.t, err)
	gauges := map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			if len(metric.GetLabel()) == 1 && metric.GetLabel()[0].GetValue() == "p" {
				gauges[strings.TrimPrefix(family.GetName(), "consumer_queue_")] = metric.GetGauge().GetValue()
			}
		}
	}
	return gauges
}

func (m *member) watch() host.QueueSample {
	return m.host.Service.Queues.Samples().Recent(m.fleet.t.Context(), "p")[0]
}

// scrapeForAMinute adds a job each second, so that a count shows its own age. It returns the number of counts.
func (f *fleet) scrapeForAMinute(members []*member, maxAge time.Duration) int64 {
	f.t.Helper()
	before := f.counts.Load()
	for range 60 {
		ready := float64(f.ready.Add(1))
		sim.Advance(time.Second)
		for i, m := range members {
			got := m.scrape()
			if age := got["sample_age_seconds"]; age > maxAge.Seconds() || ready-got["ready"] > age+1 {
				f.t.Fatalf("with %.0f jobs, host %d exports %v", ready, i, got)
			}
		}
	}
	return f.counts.Load() - before
}

func (f *fleet) expectOneSampler(counts int64) {
	f.t.Helper()
	if counts > 7 {
		f.t.Errorf("the queue was counted %d times in a minute", counts)
	}
}

func TestTwelveScrapedHostsCountLikeOne(t *testing.T) {
	inFleet(t, func(_ *testing.T, f *fleet) {
		f.expectOneSampler(f.scrapeForAMinute(f.start(12, sim.Program{}), sampleInterval))
	})
}

func TestAnotherHostTakesOverFromASamplerThatFails(t *testing.T) {
	for name, fail := range map[string]func(*member){
		"stops":      func(m *member) { m.host.Stop() },
		"hangs":      func(m *member) { m.isSlow.Store(true) },
		"is cut off": func(m *member) { m.isCutOff.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(_ *testing.T, f *fleet) {
				members := f.start(3, sim.Program{})
				fail(members[0])
				sim.Advance(time.Minute)
				if f.counts.Load() < 3 {
					f.t.Errorf("the history has %d samples", f.counts.Load())
				}
				f.expectOneSampler(f.scrapeForAMinute(members[1:], overdueAge))
			})
		})
	}
}

func TestHostThatClaimsAndSharesNothingHoldsNobodyUp(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		old, _, err := sim.Part[*Feature](f.OpenForTest(sim.Program{Role: host.RoleClient})).openStore()
		testenv.Must(t, err)
		defer wait.Every(t.Context(), 100*time.Millisecond, func() { _, _ = old.claimSamples(t.Context(), []string{"p"}) })()
		f.expectOneSampler(f.scrapeForAMinute(f.start(3, sim.Program{}), sampleInterval))
	})
}

func TestHostsWithDifferentAddressesShareNoSample(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		moved := f.start(1, sim.Program{Edit: func(c *config.Config) { c.Process("p").Queue = "new" }})[0]
		other := f.start(1, sim.Program{Processes: []string{"q"}})[0]
		f.scrapeForAMinute(f.start(1, sim.Program{}), sampleInterval)
		if got := moved.scrape()["ready"]; got != otherBacklog {
			t.Errorf("the new queue has %v jobs", got)
		}
		before := f.counts.Load()
		if got := *other.watch().Stats.Ready; got < 1_000_000 || f.counts.Load() != before {
			t.Errorf("a host without the process shows %d jobs after %d counts", got, f.counts.Load()-before)
		}
	})
}

func TestHostUsesItsOwnSampleWithoutTheStore(t *testing.T) {
	for name, section := range map[string]string{"none": "", "turned off": "state: {store: memory, fleet: false}", "silent": "state: {store: memory}"} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(_ *testing.T, f *fleet) {
				f.Config = strings.Replace(hostConfig, "state: {store: memory}", section, 1)
				members := f.start(1, sim.Program{})
				members[0].store.Intercept(func(ctx context.Context, _ []state.Call, _ func() error) error {
					<-ctx.Done()
					return ctx.Err()
				})
				f.expectOneSampler(f.scrapeForAMinute(members, maxWatchedAge))
			})
		})
	}
}

func TestOutageOfTheBrokerEndsTheGaugesAndShowsItsError(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.start(1, sim.Program{})[0]
		m.scrape()
		m.isCutOff.Store(true)
		sim.Advance(sampleLifetime)
		if _, isExported := m.scrape()["ready"]; isExported || m.watch().Err == nil {
			t.Errorf("the metrics are %v, and the dashboard has %+v", m.scrape(), m.watch())
		}
		m.isCutOff.Store(false)
		sim.Advance(time.Second)
		testenv.Must(t, m.watch().Err)
	})
}

func TestServerReadsTheHostsSamplesAndCountsWithoutHosts(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.ready.Store(0)
		program := sim.Program{Role: host.RoleClient}
		f.connect(&program)
		server := f.OpenForTest(program).Queues.Samples()
		m := f.start(1, sim.Program{})[0]
		for range 50 {
			testenv.Must(t, server.Latest(t.Context(), "p").Err)
			sim.Advance(time.Second)
		}
		f.expectOneSampler(f.counts.Load())
		m.host.Stop()
		sim.Advance(maxWatchedAge)
		for range 3 {
			want := f.ready.Add(1)
			sim.Advance(time.Second)
			if got := *server.Latest(t.Context(), "p").Stats.Ready; got != want {
				t.Errorf("an autoscaler sees %d of %d jobs", got, want)
			}
		}
	})
}

func TestDashboardsShareTheirCounts(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		members := f.start(4, sim.Program{})
		for jobs, interval := range map[int64]time.Duration{10: time.Second, 50_000: 5 * time.Second, 1_000_000: sampleInterval} {
			f.ready.Store(jobs)
			sim.Advance(maxWatchedAge)
			f.counts.Store(0)
			for range 60 {
				for _, m := range members {
					if age := time.Since(m.watch().At); age > min(interval*6/5, maxWatchedAge) {
						t.Fatalf("the sample of %d jobs is %s old", jobs, age)
					}
					sim.Advance(time.Second / 4)
				}
			}
			if f.counts.Load() > int64(time.Minute/interval)*6/5 {
				t.Errorf("%d jobs were counted %d times in a minute", jobs, f.counts.Load())
			}
		}
	})
}

func TestOperatorSeesTheEffectOfAnActionAtOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.start(2, sim.Program{})[1]
		m.watch()
		f.ready.Store(0)
		m.host.Service.Queues.Samples().Expire()
		if got := *m.watch().Stats.Ready; got != 0 {
			t.Errorf("the emptied queue has %d jobs", got)
		}
	})
}

func TestHostCountsForItselfIfOnlyItKnowsItsJobs(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		members := f.start(2, sim.Program{Edit: func(c *config.Config) { c.Process("p").Traits.LateCounts = true }})
		if counts := f.scrapeForAMinute(members, time.Second); counts < 120 {
			t.Errorf("120 scrapes have made %d counts", counts)
		}
	})
}

func TestSharedSamplesHaveNoKeysOfJobs(t *testing.T) {
	const key = "somebody@example.com"
	for name, addKey := range map[string]func(*core.QueueStats){
		"keyed queue": func(stats *core.QueueStats) { stats.Keys = &core.KeyStats{Blocked: []core.BlockedKey{{Key: key}}} },
		"limit": func(stats *core.QueueStats) {
			stats.Waiting = &core.Waiting{Reasons: []core.WaitingReason{{Keys: []core.WaitingKey{{Key: key}}}}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				recount := func(_ context.Context, _ string, stats *core.QueueStats) { addKey(stats) }
				f.Features = append(f.Features, func(*sim.Service) (host.Attachment, error) {
					return host.Attachment{Jobs: host.CountHooks{Recount: recount}}, nil
				})
				members := f.start(4, sim.Program{})
				counts := f.scrapeForAMinute(members, sampleInterval+turnTime)
				if counts > 7 {
					t.Errorf("the scrapes of a minute have made %d counts", counts)
				}
				for _, m := range members {
					shown, err := json.Marshal(m.watch())
					if err != nil || !bytes.Contains(shown, []byte(key)) {
						t.Errorf("a dashboard gets %s, without the key: %v", shown, err)
					}
				}
				stored, err := state.ReadReports[any](t.Context(), sim.Part[*Feature](members[0].host.Service).sharedStore(), sampleTopic)
				if err != nil || len(stored) == 0 || strings.Contains(fmt.Sprint(stored), key) {
					t.Errorf("the store has %v: %v", stored, err)
				}
			})
		})
	}
}

func TestEmptyQueueIsRecountedOnceAMinute(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var recounts atomic.Int64
		recount := func(context.Context, string, *core.QueueStats) { recounts.Add(1) }
		f.Features = append(f.Features, func(*sim.Service) (host.Attachment, error) {
			return host.Attachment{Jobs: host.CountHooks{Recount: recount}}, nil
		})
		f.start(1, sim.Program{Processes: []string{"p"}})
		for _, step := range []struct{ jobs, samples, recounts int64 }{{0, 6, 1}, {0, 1, 1}, {1, 3, 3}, {0, 3, 1}} {
			f.ready.Store(step.jobs)
			recounts.Store(0)
			sim.Advance(time.Duration(step.samples) * sampleInterval)
			if recounts.Load() != step.recounts {
				t.Errorf("%+v: %d recounts", step, recounts.Load())
			}
		}
	})
}

// records stands for a tracking store.
type records struct{ isUp atomic.Bool }

func (r *records) reconcile(context.Context, string, *core.QueueStats) *int64 {
	if !r.isUp.Load() {
		return nil
	}
	return new(int64)
}

func TestFailedRecountOfAnEmptyQueueIsRepeated(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var tracker records
		f.ready.Store(0)
		f.Config += "tracking: {store: memory}\n"
		f.Features = append(f.Features, func(*sim.Service) (host.Attachment, error) {
			return host.Attachment{Jobs: host.CountHooks{Reconcile: tracker.reconcile}}, nil
		})
		m := f.start(1, sim.Program{})[0]
		tracker.isUp.Store(true)
		sim.Advance(time.Second)
		if m.watch().Retrying == nil {
			t.Error("the number of retries is still unknown")
		}
	})
}

func TestHostsTakeTurnsAtAnotherCount(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		members := f.start(2, sim.Program{})
		expect := func(host int, name string, own int, failure error, want int) {
			t.Helper()
			got, err := sim.Part[*Feature](members[host].host.Service).CountOnce(t.Context(), name, func() (int, error) { return own, failure })
			if got != want || !errors.Is(err, failure) {
				t.Errorf("got %d and %v, want %d", got, err, want)
			}
		}
		expect(0, "a", 1, nil, 1)
		expect(1, "a", 2, nil, 1)
		expect(1, "b", 3, nil, 3)
		sim.Advance(sampleInterval)
		expect(1, "a", 0, io.EOF, 0)
		expect(0, "a", 4, nil, 4)
	})
}
