package outcome

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// site has jobs that end as their type says: ok, die, or else a retry.
type site struct {
	*sim.World
	t        *testing.T
	broker   *drivertest.Memory
	operator *sim.Service
}

func onSite(t *testing.T, retry string, test func(*site)) {
	t.Parallel()
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		w.Config = "transports: {main: {url: 'memory://main'}}\nstate: {store: memory}\nprocesses: {p: {transport: main, queue: p, retry: " + retry + "}}"
		w.Features = []sim.Feature{sim.With(New)}
		s := &site{World: w, t: t, broker: w.AddBroker("main", drivertest.Shape{})}
		s.operator = w.OpenForTest(sim.Program{})
		test(s)
	})
}

func (s *site) start() (*sim.Host, *sim.Store) {
	registry := core.NewRegistry()
	err := registry.Handle("*", func(_ context.Context, job *core.Job) error {
		switch {
		case job.Type == "ok":
			return nil
		case job.Type == "encrypted":
			job.Payload = []byte(`{"name":"Confidential"}`)
			return core.Fail(errors.New("no mailbox for Confidential"))
		case strings.HasPrefix(job.Type, "die"):
			return core.Fail(fmt.Errorf("order 4711 of %q is unknown", "someone"))
		}
		return errors.New("HTTP 503")
	})
	if err != nil {
		s.t.Fatal(err)
	}
	store := s.State.Connect()
	return s.Start(sim.Program{Registry: registry, State: store}), store
}

func (s *site) push(jobType string, ids ...string) {
	for _, id := range ids {
		s.broker.Push("p", fmt.Appendf(nil, `{"jobType":%q,"jobId":%q}`, jobType, id))
		sim.Advance(10 * time.Millisecond)
	}
}

func (s *site) read() map[string]*Failures {
	s.t.Helper()
	all, err := sim.Part[*Feature](s.operator).Read(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	byType := map[string]*Failures{}
	for _, record := range all {
		byType[record.Type] = record
	}
	return byType
}

func (s *site) want(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func idsOf(failures []Failure) (ids []string) {
	for _, f := range failures {
		ids = append(ids, f.JobID)
	}
	return ids
}

func TestDeathsOfAllHostsAddUpAndExpire(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		first, _ := s.start()
		s.push("die", "a", "b")
		first.Stop()
		sim.Advance(10 * time.Minute)
		s.start()
		s.push("die", "c", "d")
		sim.Advance(writeInterval)
		record := s.read()["die"]
		s.want("dead jobs", record.DeadJobs(), 4)
		s.want("examples", idsOf(record.Dead), []string{"d", "c", "b"})
		s.want("cause", record.Dead[0].Cause, "order <*> of <*> is unknown")

		sim.Advance(5 * time.Minute)
		s.want("dead jobs after the first have expired", s.read()["die"].DeadJobs(), 2)
		s.push("die", "e")
		sim.Advance(10 * time.Minute)
		s.want("dead jobs after the first of that host have expired", s.read()["die"].DeadJobs(), 1)
		sim.Advance(5 * time.Minute)
		s.want("types", len(s.read()), 0)
		s.want("stored keys", len(s.State.Snapshot()), 0)
	})
}

func TestStoreIsLeftAloneWhileJobsSucceed(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		_, store := s.start()
		s.push("die", "a")
		sim.Advance(time.Minute)
		before := s.State.Snapshot()
		store.Intercept(func(_ context.Context, calls []state.Call, apply func() error) error {
			if len(calls) > 0 && strings.HasPrefix(calls[0].Key, topic.Kind) {
				s.t.Error("a report is written")
			}
			return apply()
		})
		s.push("ok", "b", "c")
		sim.Advance(time.Minute)
		s.want("the store", s.State.Snapshot(), before)
		store.Intercept(nil)
	})
}

func TestFailuresDuringAnOutageAreStoredAfterIt(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		_, store := s.start()
		store.Down.Store(true)
		s.push("die", "a")
		sim.Advance(time.Minute)
		store.Down.Store(false)
		sim.Advance(writeInterval)
		s.want("age", time.Since(s.read()["die"].Dead[0].At).Round(time.Second), time.Minute+writeInterval)
	})
}

func TestJobKeepsFailingAfterFiveAttempts(t *testing.T) {
	onSite(t, "{type: fixed, base_delay: 1m, max_attempts: 9, jitter: 0}", func(s *site) {
		s.start()
		s.push("retry", "a")
		sim.Advance(3*time.Minute + 30*time.Second)
		s.want("after four attempts", idsOf(s.read()["retry"].Repeated), []string{})
		sim.Advance(2 * time.Minute)
		repeated := s.read()["retry"].Repeated
		s.want("after six attempts", idsOf(repeated), []string{"a"})
		s.want("attempt", repeated[0].Attempt, 6)
		s.want("retry", time.Until(repeated[0].RetryAt).Round(time.Second), 30*time.Second)
	})
}

func TestJobWithLongDelaysKeepsFailingAfterTwoAttempts(t *testing.T) {
	onSite(t, "{type: fixed, base_delay: 6h, max_delay: 6h, jitter: 0}", func(s *site) {
		s.start()
		s.push("retry", "a")
		sim.Advance(time.Hour)
		s.want("jobs after one attempt", len(s.read()["retry"].Repeated), 0)
		sim.Advance(10 * time.Hour)
		s.want("after two attempts", idsOf(s.read()["retry"].Repeated), []string{"a"})
	})
}

func TestSingleRetriesOfManyTypesHideNoDeath(t *testing.T) {
	onSite(t, "{base_delay: 4m}", func(s *site) {
		s.start()
		for i := range maxTypes + 10 {
			s.push(fmt.Sprint("retry.", i), fmt.Sprint("r", i))
		}
		for i := range maxTypes + 10 {
			s.push(fmt.Sprint("die.", i), fmt.Sprint("d", i))
		}
		sim.Advance(writeInterval)
		types := s.read()
		s.want("types", len(types), maxTypes+1)
		s.want("the last type that fits", types[fmt.Sprint("die.", maxTypes-1)].DeadJobs(), 1)
		s.want("the rest", types[history.OtherType].DeadJobs(), 10)
	})
}

func TestMalformedAndOversizedNamesAreCounted(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		s.start()
		s.broker.Push("p", []byte("not JSON"))
		sim.Advance(time.Second)
		s.push("die"+strings.Repeat("x", maxTextBytes), strings.Repeat("x", maxTextBytes+1))
		sim.Advance(writeInterval)
		other := s.read()[history.OtherType]
		s.want("dead jobs", other.DeadJobs(), 2)
		s.want("the long id", other.Dead[0].JobID, "")
		s.want("the malformed job has an id", other.Dead[1].JobID != "", true)
	})
}

func TestClockOfAHostDoesNotMatter(t *testing.T) {
	t.Parallel()
	now := time.Now()
	theirs := now.Add(-3 * time.Hour)
	record := &Failures{Process: "p", Type: "t"}
	record.addDeath(Failure{At: theirs.Add(-time.Second)})
	merged := mergeReports([]state.Report[report]{{Value: report{At: theirs, Types: []*Failures{record}}, Age: time.Minute}}, now)
	if len(merged) != 1 || now.Sub(merged[0].Dead[0].At) != 61*time.Second {
		t.Errorf("got %+v, want a death 61 s ago", merged)
	}
}

func TestACauseLacksTheValuesOfADecryptedPayload(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		s.start()
		s.push("encrypted", "a")
		failures := s.read()["encrypted"]
		s.want("the cause of the job", failures.Dead[0].Cause, "no mailbox for <*>")
		s.want("the cause of the count", failures.Deaths[0].Cause, "no mailbox for <*>")
	})
}

func TestAReplayedJobThatDiesAgainCountsOnce(t *testing.T) {
	onSite(t, "{}", func(s *site) {
		die := func(jobType string, first, jobs, replays int) {
			for id := first; id < first+jobs; id++ {
				s.broker.Push("p", fmt.Appendf(nil, `{"jobType":%q,"jobId":"%d","meta":{"replayed":%d}}`, jobType, id, replays))
			}
			sim.Advance(time.Minute)
		}
		const many = 3 * maxDigests
		first, _ := s.start()
		die("die.few", 0, 3, 0)
		die("die.many", 0, many, 0)
		first.Stop()
		s.start()
		die("die.few", 0, 2, 1)
		die("die.few", 9, 1, 1) // Its first death is long past.
		die("die.many", 0, many, 1)
		die("die.many", 0, many, 2)
		die("die.old", 0, many, 1)
		types := s.read()
		s.want("a few jobs", types["die.few"].DeadJobs(), 4)
		s.want("those of their cause", types["die.few"].DeathsByCause()[0].Jobs, 4)
		s.want("many jobs", types["die.many"].DeadJobs(), many)
		s.want("many old jobs", types["die.old"].DeadJobs(), many)
	})
}
