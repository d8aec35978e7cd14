package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/processes"
)

// site is a store and a broker that several hosts share. Its clock starts at midnight.
type site struct {
	*sim.World
	beforeSend func(ctx context.Context, process string) error // set before any host runs

	mu        sync.Mutex
	published []string // NAME_hhmmss@hhmmss: the tick, and when it was published
}

func onSite(t *testing.T, test func(*testing.T, *site)) {
	sim.RunOnEitherStore(t, func(t *testing.T, w *sim.World) {
		s := &site{World: w, beforeSend: func(context.Context, string) error { return nil }}
		w.AddBroker("broker", drivertest.Shape{})
		w.Features = []sim.Feature{s.record, sim.With(New, fleet.New, func(struct{}) noManifests { return noManifests{} })}
		test(t, s)
	})
}

func (s *site) logged(event string) int { return s.Log.Count("msg=" + event + " ") }

// record is a feature that sees every confirmed job.
func (s *site) record(*sim.Service) (host.Attachment, error) {
	return host.Attachment{Extend: func(p *config.Process) core.Extension {
		return core.Extension{Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				if err := s.beforeSend(ctx, p.Name); err != nil {
					return slices.Repeat([]error{err}, len(jobs))
				}
				errs := next(ctx, jobs)
				s.mu.Lock()
				defer s.mu.Unlock()
				for i, out := range jobs {
					if errs == nil || errs[i] == nil {
						s.published = append(s.published, strings.NewReplacer("sched_", "", "20000101T", "", "Z", "@").Replace(out.Job.ID)+time.Now().UTC().Format("150405"))
					}
				}
				return errs
			}
		}}
	}}, nil
}

// open returns a program with the processes a and b.
func (s *site) open(edits ...func(*config.Config)) *sim.Service {
	cfg := &config.Config{Path: "consumer.yaml", State: &config.State{Transport: "store"}, Transports: []processes.Endpoint{{Name: "broker"}}}
	for _, name := range []string{"a", "b"} {
		spec := processes.DefaultSpec()
		spec.Name, spec.Queue, spec.Transport = name, name, "broker"
		cfg.Processes = append(cfg.Processes, &config.Process{Spec: spec})
	}
	for _, edit := range edits {
		edit(cfg)
	}
	return s.OpenForTest(sim.Program{Role: host.RoleHost, Config: cfg})
}

// start runs n hosts until the test ends.
func (s *site) start(n int, edits ...func(*config.Config)) {
	for range n {
		service := s.open(edits...)
		s.Go(func(ctx context.Context) error {
			return runAll(ctx, sim.Part[*Feature](service), service.Config().Schedules)
		})
	}
}

func (s *site) save(entry schedule.Schedule) {
	s.T.Helper()
	entry.Type = "t"
	_, err := sim.Part[*Feature](s.open()).Save(s.T.Context(), entry)
	testenv.Must(s.T, err)
}

// after waits, and returns what has been published since its last call.
func (s *site) after(d time.Duration) []string {
	sim.Advance(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	published := s.published
	s.published = nil
	return slices.Sorted(slices.Values(published))
}

func (s *site) expect(d time.Duration, want string) {
	s.T.Helper()
	if got := strings.Join(s.after(d), " "); got != want {
		s.T.Errorf("published %q, want %q", got, want)
	}
}

func withSchedule(entry schedule.Schedule) func(*config.Config) {
	return func(cfg *config.Config) { cfg.Schedules = append(cfg.Schedules, entry) }
}

func TestThreeHostsPublishEachTickOnceDespiteACrashAndAStoreOutage(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(schedule.Schedule{Name: "s", Every: 4 * time.Second, Process: "a"})
		time.Sleep(4 * time.Second)
		c, err := openCatalog(sim.Part[*Feature](s.open()))
		testenv.Must(t, err)
		_, _, err = c.store.lease(t.Context(), lease{shard: shard{Process: "a", Queue: "a"}.String(), owner: "crashed", duration: leaseTime}, 1)
		testenv.Must(t, err)
		s.start(3)
		s.expect(9*time.Second, "s_000004@000009 s_000008@000009 s_000012@000012")
		s.State.Down.Store(true)
		s.expect(8*time.Second, "")
		s.State.Down.Store(false)
		s.expect(4*time.Second, "s_000016@000022 s_000020@000022 s_000024@000024")
		if n := s.Log.Count("level=ERROR", "schedules.unavailable"); n != 3 {
			t.Errorf("three hosts logged the outage %d times", n)
		}
	})
}

func TestSlowBrokerKeepsItsLeaseAndDelaysNoOtherProcess(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		s.beforeSend = func(_ context.Context, process string) error {
			if process == "a" {
				time.Sleep(12 * time.Second)
			}
			return nil
		}
		s.save(schedule.Schedule{Name: "slow", Every: 30 * time.Second, Process: "a"})
		s.save(schedule.Schedule{Name: "fast", Every: 20 * time.Second, Process: "b"})
		s.start(3)
		s.expect(59*time.Second, "fast_000020@000020 fast_000040@000040 slow_000030@000042")
	})
}

func TestBrokerOutageIsReportedAndCaughtUp(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		until := time.Now().Add(45 * time.Second)
		s.beforeSend = func(_ context.Context, process string) error {
			if process == "a" && time.Now().Before(until) {
				return errors.New("broker down")
			}
			return nil
		}
		for i := range chunkSize + 1 {
			s.save(schedule.Schedule{Name: fmt.Sprint("s", i), Every: 30 * time.Second, Process: "a"})
		}
		s.save(schedule.Schedule{Name: "other", Every: 31 * time.Second, Process: "b"})
		s.start(1)
		if got := s.after(44 * time.Second); len(got) == 0 || !strings.HasPrefix(got[0], "other_") || got[0][6:12] != got[0][13:] {
			t.Errorf("during the outage: %v", got)
		}
		if status, err := sim.Part[*Feature](s.open()).Get(t.Context(), "s0"); err != nil || !strings.Contains(status.Error, "broker down") || s.logged("schedule.error") != 1 {
			t.Errorf("status %+v, %v; %d errors logged", status, err, s.logged("schedule.error"))
		}
		got := slices.DeleteFunc(s.after(10*time.Second), func(id string) bool { return !strings.Contains(id, "_000030@") })
		if status, _ := sim.Part[*Feature](s.open()).Get(t.Context(), "s0"); len(got) != chunkSize+1 || status.Error != "" {
			t.Errorf("%d ticks were caught up, status %+v", len(got), status)
		}
	})
}

func TestUnusableSchedulesBlockNoOther(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		s.save(schedule.Schedule{Name: "large", Every: time.Minute, Process: "a", Payload: []string{strings.Repeat("x", 1000)}})
		s.save(schedule.Schedule{Name: "small", Every: time.Minute, Process: "a"})
		s.save(schedule.Schedule{Name: "unknown", Every: time.Second, Process: "b"})
		s.start(1, func(cfg *config.Config) { cfg.Processes, cfg.Processes[0].MaxSize = cfg.Processes[:1], 500 })
		s.expect(time.Minute, "small_000100@000100")
		if status, err := sim.Part[*Feature](s.open()).Get(t.Context(), "large"); err != nil || !strings.Contains(status.Error, "max_size") {
			t.Errorf("got %+v, %v", status, err)
		}
	})
}

func TestRunTimeSchedulesFollowTheMissedPolicy(t *testing.T) {
	onSite(t, func(_ *testing.T, s *site) {
		for _, missed := range []schedule.Missed{schedule.MissedAll, schedule.MissedLatest, schedule.MissedSkip} {
			s.save(schedule.Schedule{Name: string(missed), Cron: "0 * * * *", Timezone: "Asia/Kolkata", Missed: missed, Process: "a"})
		}
		time.Sleep(2 * time.Hour)
		s.save(schedule.Schedule{Name: "all", Cron: "0 * * * *", Timezone: "Asia/Kolkata", Missed: schedule.MissedAll, Process: "b"})
		s.start(2)
		s.expect(time.Minute, "all_003000@020000 all_013000@020000 latest_013000@020000")
	})
}

func TestTicksDuringAPauseAreNotMadeUp(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		entry := schedule.Schedule{Name: "config", Every: 10 * time.Second, Missed: schedule.MissedAll, Process: "a", Type: "t"}
		inConfig := withSchedule(entry)
		entry.Name = "runtime"
		s.save(entry)
		s.start(2, inConfig)
		setPaused := func(paused bool) {
			for _, name := range []string{"config", "runtime"} {
				if status, err := sim.Part[*Feature](s.open(inConfig)).SetPaused(t.Context(), name, paused); err != nil || status.Paused != paused || status.LastRun == nil {
					t.Errorf("got %+v, %v", status, err)
				}
			}
		}
		s.expect(15*time.Second, "config_000010@000010 runtime_000010@000010")
		setPaused(true)
		s.save(entry)
		s.start(1, inConfig)
		s.expect(2*time.Minute, "")
		setPaused(false)
		s.expect(10*time.Second, "config_000220@000220 runtime_000220@000220")
	})
}

func TestConfigWinsANameCollision(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		entry := schedule.Schedule{Name: "s", Every: 10 * time.Second, Process: "a", Type: "t"}
		s.save(entry)
		entry.Every = 15 * time.Second
		s.start(1, withSchedule(entry))
		s.expect(20*time.Second, "s_000015@000015")
		deployed := s.open(withSchedule(entry))
		page, err := sim.Part[*Feature](deployed).List(t.Context(), schedule.Query{})
		if err != nil || len(page.Schedules) != 2 || !page.Schedules[1].Shadowed || s.logged("schedule.shadowed") != 1 {
			t.Errorf("listed %+v, %v", page, err)
		}
		testenv.Must(t, sim.Part[*Feature](deployed).Delete(t.Context(), "s"))
		_, known := sim.Part[*Feature](deployed).Create(t.Context(), entry)
		_, seenOnAHost := sim.Part[*Feature](s.open()).Create(t.Context(), entry)
		for _, err := range []error{sim.Part[*Feature](deployed).Delete(t.Context(), "s"), known, seenOnAHost} {
			if !errors.Is(err, schedule.ErrInConfig) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestHostsServeOnlyTheirOwnQueues(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		withoutFile := func(cfg *config.Config) { cfg.Path = "" }
		onRedis := func(cfg *config.Config) { cfg.Processes[0].Family = "redis" }
		renamed := func(cfg *config.Config) { cfg.Processes[0].Name, cfg.Processes[0].Queue = "c", "a" }
		moved := func(cfg *config.Config) { cfg.Processes[0].Queue, cfg.Processes[0].Family = "new", "redis" }
		same := func(*config.Config) {}
		for i, c := range []struct {
			creator, host func(*config.Config)
			want          string
		}{{same, moved, "a"}, {same, renamed, ""}, {same, withoutFile, "a"}, {onRedis, withoutFile, ""}, {withoutFile, renamed, "c"}, {withoutFile, onRedis, ""}} {
			creator := s.open(c.creator)
			if got, ok := shardOf(sim.Part[*Feature](creator), creator.Config().Processes[0]).declared(sim.Part[*Feature](s.open(c.host))); ok != (c.want != "") || (ok && got != c.want) {
				t.Errorf("case %d: got %q, %t", i, got, ok)
			}
		}
	})
}

func TestManySchedulesIdleAtOneCallASecondAndGoOutTogether(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const n = 3*chunkSize + 7
		client := s.open()
		for i := range n {
			_, err := sim.Part[*Feature](client).Create(t.Context(), schedule.Schedule{Name: fmt.Sprint("S", i), Every: time.Minute, Process: "a", Type: fmt.Sprint("t", i%3)})
			testenv.Must(t, err)
		}
		s.start(3)
		s.expect(0, "")
		s.State.Calls.Store(0)
		s.expect(50*time.Second, "")
		if s.State.Calls.Load() != 3*50 {
			t.Errorf("three idle hosts made %d calls in 50 s", s.State.Calls.Load())
		}
		if got := s.after(10 * time.Second); len(got) != n || len(slices.Compact(got)) != n {
			t.Errorf("published %d of %d", len(got), n)
		}

		client = s.open(withSchedule(schedule.Schedule{Name: "s1x", Every: time.Hour, Process: "a", Type: "t1"}),
			withSchedule(schedule.Schedule{Name: "s1y", Every: time.Hour, Process: "a", Type: "t1"}))
		for q, want := range map[schedule.Query]int{
			{}: n + 2, {Limit: 1, Text: "s1", Type: "t1"}: 2 + 39, {Limit: 1000, Source: schedule.SourceRuntime}: n,
			{Limit: 2, Source: schedule.SourceConfig}: 2, {Process: "b"}: 0, {Paused: new(true)}: 0,
		} {
			names := map[string]int{}
			for more := true; more; more = q.Cursor != "" {
				page, err := sim.Part[*Feature](client).List(t.Context(), q)
				testenv.Must(t, err)
				for _, status := range page.Schedules {
					names[status.Name]++
					if names[status.Name] > 1 {
						t.Fatalf("%+v: %s is listed twice", q, status.Name)
					}
				}
				q.Cursor = page.Next
			}
			if len(names) != want {
				t.Errorf("%+v: listed %d, want %d", q, len(names), want)
			}
		}
	})
}

func TestMemoryStoreIsNotPolledAndSeesChangesAtOnce(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		service, done := s.open(func(cfg *config.Config) { cfg.State.Transport = "" }), make(chan error)
		go func() { done <- runAll(t.Context(), sim.Part[*Feature](service), nil) }()
		t.Cleanup(func() { testenv.Must(t, <-done) })
		s.expect(time.Hour, "")
		if s.State.Calls.Load() != 1 {
			t.Errorf("%d calls in an idle hour", s.State.Calls.Load())
		}
		_, err := sim.Part[*Feature](service).Create(t.Context(), schedule.Schedule{Name: "s", Every: 90 * time.Second, Process: "a", Type: "t"})
		testenv.Must(t, err)
		s.expect(3*time.Minute, "s_010130@010130 s_010300@010300")
	})
}

// noManifests stands for a store without workers that have schedules in their code.
type noManifests struct{}

func (noManifests) Schedules(context.Context) ([]schedule.Schedule, error) { return nil, nil }
