package waiting

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/teststate"
	"github.com/goconsumer/consumer/tracking"
)

// lab has a process that starts one job of each tenant a second.
type lab struct {
	*sim.World
	t        *testing.T
	broker   *drivertest.Memory
	client   *sim.Service
	registry *core.Registry
	began    time.Time

	ran, longestWait atomic.Int64
}

func simulate(t *testing.T, test func(*testing.T, *lab)) {
	for name, sections := range map[string]string{"plain": "", "tracked": "tracking: {store: memory}\n"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T, w *sim.World) {
				sim.SkipToPresent()
				l := &lab{World: w, t: t, broker: w.AddBroker("broker", drivertest.Republishing()), registry: core.NewRegistry(), began: time.Now()}
				w.Features = []sim.Feature{sim.With(trackingfeature.New, fleet.New, addresses.New, reconcile.New), sim.With(ratelimit.Attachment, keylimit.New), sim.With(New)}
				w.Config = sections + "transports: {broker: {url: 'memory://broker'}}\nstate: {store: memory}\n" +
					"processes:\n  p: {transport: broker, queue: q, rate_limit: {limit: 1, by: meta.tenantId}}\n"
				testenv.Must(t, l.registry.Handle("*", func(_ context.Context, job *core.Job) error {
					due, _ := job.DueAt()
					l.longestWait.Store(int64(time.Since(due)))
					l.ran.Add(1)
					return nil
				}))
				l.client = w.OpenForTest(sim.Program{Role: host.RoleClient})
				test(t, l)
			})
		})
	}
}

func (l *lab) publish(tenant string, n int, delay time.Duration) {
	publisher, err := l.client.Publishers.Publisher(l.t.Context(), "p")
	testenv.Must(l.t, err)
	for range n {
		job, err := core.NewJob("job", nil)
		testenv.Must(l.t, err)
		testenv.Must(l.t, job.Meta.Set("tenantId", tenant))
		testenv.Must(l.t, publisher.PublishAfter(l.t.Context(), job, delay))
	}
}

// want checks the figures for the given numbers of published jobs.
func (l *lab) want(due, delayed int64) *core.Waiting {
	l.t.Helper()
	stats, err := l.client.Queues.Stats(l.t.Context(), "p")
	testenv.Must(l.t, err)
	left, age := due-l.ran.Load(), time.Since(l.began).Seconds()
	near := func(got, want int64) bool { return max(got-want, want-got) <= 6 }
	if !near(stats.Waiting.Jobs, left) || !near(*stats.Ready+*stats.InFlight, left) || !near(*stats.Delayed, delayed) {
		l.t.Errorf("%d waiting, %d ready, %d in flight, %d delayed; want %d due and %d delayed",
			stats.Waiting.Jobs, *stats.Ready, *stats.InFlight, *stats.Delayed, left, delayed)
	}
	if left > 0 && (math.Abs(*stats.OldestSeconds-age) > 1 || math.Abs(stats.Waiting.OldestSeconds-age) > 1) {
		l.t.Errorf("the oldest job has waited %v s, of the waiting ones %v s; want %v s", *stats.OldestSeconds, stats.Waiting.OldestSeconds, age)
	}
	return stats.Waiting
}

func TestPostponedJobsKeepTheirAgeAndCount(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.publish("a", 1200, 0)
		l.publish("b", 100, 0)
		l.publish("a", 50, time.Hour)
		first := l.Start(sim.Program{Registry: l.registry})
		l.Start(sim.Program{Registry: l.registry})
		sim.Advance(45 * time.Second)
		reason := l.want(1300, 50).Reasons[0]
		if keys := reason.Keys; reason.Reason != "rate limit" || len(keys) != 2 || keys[0].Key != "a" || keys[0].Jobs < 1150 || keys[1].Jobs > 60 {
			t.Errorf("the reason is %+v", reason)
		}
		if waited := time.Duration(l.longestWait.Load()); waited < 43*time.Second {
			t.Errorf("the latest job has waited %s", waited)
		}
		if tracker := sim.Part[*trackingfeature.Feature](l.client).Tracker; tracker != nil {
			counts, err := tracker.Queries.Counts(t.Context(), "p", "")
			if err != nil || counts[tracking.StateDelayed] != 50 {
				t.Errorf("the records are %v, %v", counts, err)
			}
		}

		first.Stop()
		sim.Advance(10 * time.Second)
		l.want(1300, 50)
		sim.Advance(25 * time.Minute)
		if w := l.want(1300, 50); w.Jobs != 0 || len(w.Reasons) != 0 {
			t.Errorf("after the backlog: %+v", w)
		}
	})
}

func TestDeletedJobsDoNotWait(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.publish("a", 500, 0)
		l.Start(sim.Program{Registry: l.registry})
		sim.Advance(10 * time.Second)
		l.broker.Purge("q", 500)
		sim.Advance(10 * time.Second)
		stats, err := l.client.Queues.Stats(t.Context(), "p")
		if err != nil || stats.Waiting.Jobs != 0 || *stats.Ready != 0 {
			t.Errorf("%d ready, waiting: %+v, %v", *stats.Ready, stats.Waiting, err)
		}
	})
}

func TestBrokerCountsStandWithoutTheStore(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) {
		l.publish("a", 3, 0)
		l.State.Hangs.Store(true)
		stats, err := l.client.Queues.Stats(t.Context(), "p")
		if err != nil || stats.Waiting != nil || *stats.Ready != 3 {
			t.Errorf("%+v, %v", stats, err)
		}
		l.State.Hangs.Store(false)
	})
}

func TestReportIsBoundedAndKeepsTotalsAndBusyKeys(t *testing.T) {
	random, now, all := rand.New(rand.NewPCG(1, 2)), time.Now(), tally{}
	const rounds, rare, busy = 3, 15_000, 300
	var r report
	for round := range rounds {
		for i := range rare + busy {
			key := fmt.Sprint(round, "/", i)
			if i < busy {
				key = "busy"
			}
			all.add(snapshot.Waiter{Reason: "r", Label: key, Due: now}, now.Add(time.Duration(random.Int64N(int64(time.Hour)))))
		}
		r = all.report([]snapshot.Waiter{{Reason: "r", Label: "busy", Due: now.Add(-time.Minute)}}, now)
	}
	w := merge([]report{r}, 1)
	if top := w.Reasons[0].Keys[0]; w.Jobs != rounds*(rare+busy)+1 || top != (core.WaitingKey{Key: "busy", Jobs: 901, OldestSeconds: 60, Postponed: 900}) {
		t.Errorf("%d jobs, the busiest key is %+v", w.Jobs, top)
	}
	if len(r.Groups) != listedKeys+1 || len(all) != keptKeys+1 {
		t.Errorf("%d groups of %d", len(r.Groups), len(all))
	}
	r.age = 45 * time.Minute
	if left := merge([]report{r}, 1).Jobs; math.Abs(float64(left)/float64(w.Jobs)-0.25) > 0.02 {
		t.Errorf("%d of %d jobs are left in the report of a dead host, want a quarter", left, w.Jobs)
	}
}

func TestStoreKeepsTheLatestReportOfEachOwner(t *testing.T) {
	teststate.Each(t, func(t *testing.T, backend *state.Store) {
		of := func(jobs int64) report {
			return report{Groups: []group{{Reason: "r", Key: "a b", Postponed: []cohort{{Jobs: jobs, From: 3_000_000, To: 3_600_000}}}}}
		}
		for _, step := range []struct {
			owner string
			r     report
			want  int64
		}{{"x", of(1), 1}, {"y", of(10), 11}, {"x", of(2), 12}, {"y", report{}, 2}, {"x", report{}, 0}} {
			testenv.Must(t, backend.WriteReport(t.Context(), topicOf("p"), step.owner, step.r.lifetime(), step.r))
			reports, err := readFrom(t.Context(), backend, topicOf("p"))
			if got := merge(reports, 1).Jobs; err != nil || got != step.want || (step.want == 0 && len(reports) > 0) {
				t.Fatalf("%d jobs in %d reports, want %d: %v", got, len(reports), step.want, err)
			}
		}
	})
}
