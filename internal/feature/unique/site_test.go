package unique

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// site is a client of the processes p and q, whose jobs are unique until finished.
type site struct {
	*sim.World
	broker  *drivertest.Memory
	client  *sim.Service
	feature *Feature
}

const siteConfig = `
transports: {broker: {url: 'memory://broker'}}
state: {store: memory}
processes: {p: {transport: broker, queue: p}, q: {transport: broker, queue: q}}
`

func onSite(t *testing.T, test func(*testing.T, *site)) {
	t.Parallel()
	sim.Run(t, func(t *testing.T, w *sim.World) {
		w.Config, w.Features = siteConfig, []sim.Feature{sim.With(reconcile.New, fleet.New, addresses.New), sim.With(fleet.New), sim.With(New, fleet.New, addresses.New, reconcile.New)}
		s := &site{World: w, broker: w.AddBroker("broker", drivertest.Republishing())}
		s.connect()
		test(t, s)
	})
}

func (s *site) connect() {
	s.client = s.OpenForTest(sim.Program{Role: host.RoleClient})
	s.feature = sim.Part[*Feature](s.client)
}

func (s *site) work() {
	registry := core.NewRegistry()
	s.want(registry.Handle("t", func(context.Context, *core.Job) error { return nil }), nil)
	s.Start(sim.Program{Registry: registry})
}

// publish sends a job with a key to p, and checks the result. until is finished or window.
func (s *site) publish(key, until string, want error) *core.Job {
	s.T.Helper()
	job := jobWith(jobid.New(), "uniqueKey", key)
	if until == "finished" {
		s.want(job.Meta.Set("uniqueUntil", until), nil)
	}
	s.want(errors.Join(s.client.Publishers.Publish(s.T.Context(), "p", []core.Outgoing{{Job: job}})...), want)
	return job
}

func (s *site) want(got, want error) {
	s.T.Helper()
	if !errors.Is(got, want) {
		s.T.Fatalf("error = %v, want %v", got, want)
	}
}

func TestKeyOfAJobThatHasVanishedIsFreedOnceItsQueueIsIdle(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.publish("k", "finished", nil)
		s.broker.Purge("p", 0)
		s.publish("k", "finished", duplicate.ErrDuplicate)
		s.work()
		sim.Advance(25 * time.Second)
		if s.Log.Count("unique.freed", "keys=1") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
		if listed := s.State.Snapshot()[watchKey+":due:p"]; listed != "" {
			t.Errorf("still listed: %s", listed)
		}
		s.publish("k", "finished", nil)
	})
}

func TestRemovedJobsFreeTheirKeys(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		jobs := []*core.Job{s.publish("a", "finished", nil), s.publish("b", "window", nil)}
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, jobs...), nil)
		s.publish("a", "finished", nil)
		s.publish("b", "window", nil)
	})
}

func TestKeyOfAMovedJobIsWatchedInItsNewQueue(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		job := s.publish("k", "finished", nil)
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Move, Process: "p", Target: "q"}, 0, job), nil)
		stored := s.State.Snapshot()
		if stored[watchKey+":due:p"] != "" || stored[watchKey+":due:q"] == "" {
			t.Errorf("the store has %v", stored)
		}
	})
}

func TestChangesThatAnOutageHasKeptAreWrittenLater(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		job := s.publish("k", "finished", nil)
		s.State.Hangs.Store(true)
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Move, Process: "p", Target: "q"}, 0, job), core.ErrUnavailable)
		began := time.Now()
		s.want(s.feature.apply(t.Context()), core.ErrUnavailable)
		if time.Since(began) > 0 {
			t.Error("the second write waited for the store")
		}
		s.State.Hangs.Store(false)
		sim.Advance(time.Minute)
		_ = s.feature.apply(t.Context()) // finds the store back
		sim.Advance(time.Second)
		s.want(s.feature.apply(t.Context()), nil)
		if s.State.Snapshot()[watchKey+":due:q"] == "" {
			t.Errorf("the store has %v", s.State.Snapshot())
		}
	})
}

func TestTheFirstKeyAfterAnOutageIsListedAtOnce(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		job := s.publish("a", "finished", nil)
		s.State.Down.Store(true)
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Move, Process: "p", Target: "q"}, 0, job), core.ErrUnavailable)
		s.State.Down.Store(false)
		next := s.publish("b", "finished", nil)
		listed := s.State.Snapshot()[watchKey+":due:p"]
		if !strings.Contains(listed, next.ID) {
			t.Errorf("the list is %q, without %s", listed, next.ID)
		}
	})
}

func TestKeysHaveNoEffectWithoutAStateStore(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		owned := s.publish("k", "finished", nil)
		s.Config = strings.Replace(siteConfig, "state: {store: memory}", "", 1)
		s.connect()
		s.publish("k", "window", nil)
		s.publish("k", "window", nil)
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Empty, Process: "p"}, 0, owned), nil)
		s.want(sim.Change(t.Context(), s.client.Features, host.Change{Kind: host.Reschedule, Place: host.InRecords, Process: "p"}, time.Hour, owned), nil)
		if s.Log.Count("unique.ignored") != 1 {
			t.Errorf("the log is:\n%s", &s.Log)
		}
	})
}

func TestOutageFailsOnlyUniqueJobsAndThoseOrderedBehindThem(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		first, behind, other := jobWith("first", "uniqueKey", "k"), jobWith("behind", "partitionKey", "a"), jobWith("other", "partitionKey", "b")
		s.want(first.Meta.Set("partitionKey", "a"), nil)
		s.State.Down.Store(true)
		errs := s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: first}, {Job: behind}, {Job: other}})
		s.want(errs[0], core.ErrUnavailable)
		s.want(errs[1], core.ErrUnavailable)
		s.want(errs[2], nil)
		s.State.Down.Store(false)
	})
}

func TestWaitForAnotherPublishEndsWithItsContext(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.broker.Inject(drivertest.Fault{Op: drivertest.OpPublish, Stall: 5 * time.Second})
		go s.client.Publishers.Publish(t.Context(), "p", unique("first", "k"))
		sim.Advance(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s.want(errors.Join(s.client.Publishers.Publish(ctx, "p", unique("second", "k"))...), context.DeadlineExceeded)
	})
}

func TestWorkerFreesTheKeyOfAFinishedJob(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.work()
		s.publish("k", "finished", nil)
		sim.Advance(time.Second)
		s.publish("k", "finished", nil)
	})
}

func TestKeyThatIsTakenWhileCallsFailIsFreedAfterAFailover(t *testing.T) {
	for call := 1; call <= 3; call++ {
		t.Run(fmt.Sprint("call ", call), func(t *testing.T) {
			onSite(t, func(t *testing.T, s *site) {
				job := jobWith("first", "uniqueKey", "k")
				s.want(job.Meta.Set("uniqueUntil", "finished"), nil)
				s.State.FailCall(call)
				_ = s.client.Publishers.Publish(t.Context(), "p", []core.Outgoing{{Job: job}}) // The key must be freed after either result.
				failOver := s.State.Backup()
				s.work()
				sim.Advance(time.Minute)
				failOver()
				sim.Advance(time.Minute)
				s.publish("k", "finished", nil)
			})
		})
	}
}
