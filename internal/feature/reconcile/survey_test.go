package reconcile

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

const siteConfig = `
transports: {a: {url: 'keyed://a'}, b: {url: 'keyed://b'}}
state: {store: memory}
processes: {p: {transport: a, queue: q, concurrency: 1, handler_timeout: 0s, shutdown_timeout: 1s}}
`

// site runs hosts whose one participant wants to know about some jobs.
type site struct {
	*sim.World
	broker *drivertest.Memory

	mu      sync.Mutex
	surveys []*Survey
}

func onSite(t *testing.T, canSearch bool, test func(*testing.T, *site)) {
	sim.Run(t, func(t *testing.T, w *sim.World) {
		sim.SkipToPresent()
		shape := drivertest.Republishing()
		shape.Keyed = canSearch
		s := &site{World: w, broker: w.AddBroker("a", shape)}
		w.AddBroker("b", shape)
		w.Config = siteConfig
		w.Features = []sim.Feature{sim.With(addresses.New, fleet.New), sim.With(New, fleet.New, addresses.New), sim.With(fleet.New), s.join}
		test(t, s)
	})
}

func (s *site) join(service *sim.Service) (host.Attachment, error) {
	sim.Part[*Reconciler](service).Join(Participant{
		Processes: func(context.Context) []string { return []string{"p", "unknown"} },
		Overdue:   func(context.Context, string, time.Time, int) []Job { return []Job{{ID: "missing"}} },
		Act: func(_ context.Context, survey *Survey, _ []Job) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.surveys = append(s.surveys, survey)
		},
	})
	return host.Attachment{}, nil
}

// start runs a host whose jobs never end.
func (s *site) start() *sim.Host {
	handlers := core.NewRegistry()
	testenv.Must(s.T, handlers.Handle("t", func(ctx context.Context, _ *core.Job) error {
		<-ctx.Done()
		return ctx.Err()
	}))
	return s.Start(sim.Program{Registry: handlers})
}

// push adds the jobs 0 to n-1.
func (s *site) push(n int) {
	for i := range n {
		s.broker.Push("q", fmt.Appendf(nil, `{"jobId":"%d","jobType":"t","payload":{},"createdAt":%d}`, i, time.Now().Unix()))
	}
}

// during returns the surveys of the next two minutes.
func (s *site) during() []*Survey {
	s.mu.Lock()
	s.surveys = nil
	s.mu.Unlock()
	sim.Advance(2 * time.Minute)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.surveys
}

func (s *site) next() *Survey {
	s.T.Helper()
	surveys := s.during()
	if len(surveys) == 0 {
		s.T.Fatal("there was no survey")
	}
	return surveys[len(surveys)-1]
}

func (s *site) want(job Job, want Verdict) {
	s.T.Helper()
	got := s.next().Verdict(job)
	if got != want {
		s.T.Errorf("job %q at %v has the verdict %d, want %d", job.ID, job.Address, got, want)
	}
}

func TestASearchJudgesEachJobOfABusyQueue(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		published := time.Now()
		s.push(50)
		s.start()
		s.want(Job{ID: "0"}, Present)
		s.want(Job{Matches: func(m Message) bool { return m.ID == "49" }}, Present)
		s.want(Job{Matches: func(m Message) bool { return m.Saves > 0 }}, Gone)
		s.want(Job{ID: "50"}, Gone)
		survey := s.next()
		waiting := survey.GoneBefore(func(id string) bool { return id == "7" })
		absent := survey.GoneBefore(func(string) bool { return false })
		if !waiting.Equal(published) || time.Since(absent) > time.Minute || survey.HadNoBacklog() {
			t.Errorf("jobs are gone before %s if one waits, and otherwise before %s", waiting, absent)
		}
	})
}

func TestALongBacklogIsNotSearchedAndIsCountedRarely(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		s.push(maxSearched + 1)
		s.start()
		s.want(Job{ID: "7"}, Unknown)
		if n := len(s.during()); n > 2 {
			t.Errorf("%d surveys in two minutes", n)
		}
	})
}

func TestAnEstimateNeedsAnIdleQueue(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		s.start()
		s.want(Job{ID: "missing"}, Gone)
		s.push(1)
		s.want(Job{ID: "missing"}, Unknown)
		survey := s.next()
		if !survey.HadNoBacklog() || !survey.GoneBefore(nil).IsZero() {
			t.Error("a running job counts as a backlog, or as none at all")
		}
		if survey.IsSuspect(Job{Due: time.Now().Add(-time.Minute)}) || !survey.IsSuspect(Job{Due: time.Now().Add(-time.Hour)}) {
			t.Error("want only the job that is long overdue as a suspect")
		}
	})
}

func TestAPausedQueueKeepsItsJobs(t *testing.T) {
	for canSearch, want := range map[bool]Verdict{true: Present, false: Unknown} {
		onSite(t, canSearch, func(t *testing.T, s *site) {
			s.broker.Pause("q")
			s.push(1)
			job := Job{ID: "0", Due: time.Now()}
			s.start()
			sim.Advance(2 * overtakenFor)
			s.want(job, want)
			if s.next().IsSuspect(job) {
				t.Error("the job is a suspect")
			}
		})
	}
}

func TestARecordIsJudgedOnlyAtItsOwnAddress(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		s.start()
		for text, want := range map[string]Verdict{"a/keyed/q": Gone, "default/keyed/q": Gone, "b/keyed/q": Unknown, "a/keyed/other": Unknown, "": Unknown} {
			job := Job{ID: "missing", Address: new(address.Parse(text)), Due: time.Now()}
			s.want(job, want)
			if s.next().IsSuspect(job) != (want == Unknown) {
				t.Errorf("%q: want a suspect exactly if the verdict is unknown", text)
			}
		}
	})
}

func TestAJobIsFoundAtAPreviousAddress(t *testing.T) {
	for canSearch, waiting := range map[bool]Verdict{true: Present, false: Unknown} {
		onSite(t, canSearch, func(_ *testing.T, s *site) {
			old := s.start()
			sim.Advance(time.Second)
			old.Stop()
			s.push(1)
			s.Config = strings.Replace(siteConfig, "transport: a", "transport: b", 1)
			s.start()
			job := Job{ID: "0", Address: new(address.Parse("a/keyed/q"))}
			s.want(job, waiting)
			s.broker.Down()
			s.want(job, Unknown)
			s.broker.Up()
			s.broker.Purge("q", 0)
			s.want(job, Gone)
		})
	}
}

func TestABrokerThatIsDownGivesNoVerdict(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		s.start()
		sim.Advance(time.Second)
		s.broker.Down()
		if n := len(s.during()); n > 0 {
			t.Errorf("%d surveys", n)
		}
	})
}

func TestOneHostAtATimeSurveysAProcess(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		s.push(10)
		for range 5 {
			s.start()
			sim.Advance(time.Second)
		}
		surveys := s.during()
		if len(surveys) < 2 {
			t.Fatalf("%d surveys", len(surveys))
		}
		for i, later := range surveys[1:] {
			cooldown := later.first.began.Sub(surveys[i].second.began)
			apart := later.second.began.Sub(later.first.began)
			if cooldown < minCooldown || apart < Interval {
				t.Errorf("a survey began %s after another, with scans %s apart", cooldown, apart)
			}
		}
	})
}

func TestNoJobIsGoneWhileAMoveHoldsABatch(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		s.start()
		job := Job{ID: "0"}
		operator := s.OpenForTest(sim.Program{})
		err := operator.Features.Change(t.Context(), host.Change{Kind: host.Move, Process: "p"}, func(path *host.Path) error {
			return path.Apply(t.Context(), []*host.ChangedJob{{Old: &core.Job{ID: job.ID}}}, func([]*host.ChangedJob) error {
				surveys := s.during()
				if surveys[0].Verdict(job) != Unknown || surveys[len(surveys)-1].Verdict(job) != Gone {
					t.Error("want no verdict until the move has been silent for a minute")
				}
				return nil
			})
		})
		testenv.Must(t, err)
	})
}

func TestAHostWithoutAStateStoreSurveysWithACooldown(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) {
		s.Config = strings.Replace(siteConfig, "state: {store: memory}", "", 1)
		s.push(2)
		s.start()
		s.want(Job{ID: "missing"}, Gone)
		if n := len(s.during()); n > int(2*time.Minute/minCooldown) {
			t.Errorf("%d surveys in two minutes", n)
		}
	})
}

func TestADelayedMessageWithoutARecordMayBeTheJobOfAReadyOne(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) {
		delayed := core.Outgoing{Job: &core.Job{V: 1, ID: "0", Type: "t", Attempt: 1, Payload: []byte("{}")}, Delay: time.Hour}
		testenv.Must(t, errors.Join(s.start().Service.Publishers.Publish(t.Context(), "p", []core.Outgoing{delayed})...))
		s.want(Job{ID: "0", Address: new(address.Parse("a/keyed/q"))}, Unknown)
	})
}
