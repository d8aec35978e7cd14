package jobtypes_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	fleetfeature "github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/jobtypes"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// fleet has hosts of the process billing.
type fleet struct {
	*sim.World
	broker *drivertest.Memory
}

func run(t *testing.T, setting string, test func(*testing.T, fleet)) {
	sim.Run(t, func(t *testing.T, w *sim.World) {
		sim.SkipToPresent()
		w.Features = []sim.Feature{sim.With(fleetfeature.New), sim.With(jobtypes.Attachment)}
		w.Config = "transports: {main: {url: 'memory://a'}}\nstate: {store: memory}\n" +
			"processes: {billing: {transport: main, queue: billing, max_defers: 50, unregistered: " + setting + "}, mail: {transport: main, queue: mail}}"
		test(t, fleet{w, w.AddBroker("main", drivertest.Republishing())})
	})
}

// start returns a host that has run for long enough to trust its readings.
func (f fleet) start(p sim.Program, refusal error, patterns ...string) *sim.Host {
	h := f.launch(p, refusal, patterns...)
	sim.Advance(3 * time.Second)
	return h
}

// launch returns a ready host of billing, whose handlers have the result refusal.
func (f fleet) launch(p sim.Program, refusal error, patterns ...string) *sim.Host {
	p.Registry = core.NewRegistry()
	if p.Processes == nil {
		p.Processes = []string{"billing"}
	}
	for _, pattern := range patterns {
		testenv.Must(f.T, p.Registry.Handle(pattern, func(context.Context, *core.Job) error { return refusal }))
	}
	h := f.Start(p)
	for !h.Manager().Status()[0].Ready {
		sim.Advance(time.Millisecond)
	}
	return h
}

// startPaused leaves all jobs to the other hosts.
func (f fleet) startPaused(p sim.Program, patterns ...string) *sim.Host {
	h := f.launch(p, nil, patterns...)
	testenv.Must(f.T, h.Manager().Pause(f.T.Context(), h.Manager().Status()[0].Name))
	return h
}

func (f fleet) push(jobType string) {
	f.broker.Push("billing", fmt.Appendf(nil, `{"jobType":%q,"payload":{}}`, jobType))
}

// isKept publishes a job, and reports whether it still waits a moment later.
func (f fleet) isKept(jobType string) bool {
	before := f.broker.Held("billing").Waiting()
	f.push(jobType)
	sim.Advance(100 * time.Millisecond)
	return f.broker.Held("billing").Waiting() > before
}

func TestAJobWaitsForAHostThatHasJustBecomeReady(t *testing.T) {
	for _, setting := range []string{"skip", "dead"} {
		run(t, setting, func(t *testing.T, f fleet) {
			older := f.start(sim.Program{}, nil, "order.paid")
			if f.isKept("order.refunded") {
				t.Errorf("%s: a job waits although no host handles it", setting)
			}
			newer := f.startPaused(sim.Program{}, "order.paid", "order.refunded")
			if !f.isKept("order.refunded") || f.isKept("order.viewed") {
				t.Errorf("%s: want only the new type to wait", setting)
			}
			// The memory broker may give a due job to the same host every time.
			older.Stop()
			testenv.Must(t, newer.Manager().Resume(t.Context(), "billing"))
			sim.Advance(time.Hour)
			hasEnded := f.broker.Held("billing").Waiting() == 0
			if !hasEnded || f.Log.Count("job.dead", "order.refunded")+f.Log.Count("job.skipped", "order.refunded") != 1 { // That is the first job.
				t.Errorf("%s: the job has not run:\n%s", setting, &f.Log)
			}
		})
	}
}

func TestOnlyAHostThatNamesTheTypeIsEvidence(t *testing.T) {
	filter := func(types ...string) sim.Program {
		return sim.Program{Edit: func(cfg *config.Config) { cfg.Processes[0].Types = types }}
	}
	for name, c := range map[string]struct {
		other    sim.Program
		patterns []string
		isKept   bool
	}{
		"a pattern":                {sim.Program{}, []string{"order.*"}, true},
		"* with the type in types": {filter("order.refunded"), []string{"*"}, true},
		"*":                        {sim.Program{}, []string{"*"}, false},
		"a type that is excluded":  {filter("order.paid"), []string{"order.*"}, false},
		"types without a handler":  {filter("order.*"), []string{"order.paid"}, false},
		"another process":          {sim.Program{Processes: []string{"mail"}}, []string{"order.refunded"}, false},
		"an older host":            {sim.Program{Features: []sim.Feature{}}, []string{"order.refunded"}, false},
		"another store":            {sim.Program{State: sim.NewStore()}, []string{"order.refunded"}, false},
	} {
		run(t, "skip", func(t *testing.T, f fleet) {
			f.start(sim.Program{}, nil, "order.paid")
			f.startPaused(c.other, c.patterns...)
			if got := f.isKept("order.refunded"); got != c.isKept {
				t.Errorf("%s: the job waits: %t", name, got)
			}
		})
	}
}

func TestAJobThatAResidentWorkerRefusesWaitsOnlyForOtherHandlers(t *testing.T) {
	refusal := core.Fail(jobrun.ErrUnregistered)
	for pattern, isKept := range map[string]bool{"*": true, "order.*": false} {
		run(t, "skip", func(t *testing.T, f fleet) {
			f.start(sim.Program{}, refusal, pattern)
			f.startPaused(sim.Program{}, "order.*")
			if got := f.isKept("order.refunded"); got != isKept {
				t.Errorf("with the handler %s, the job waits: %t", pattern, got)
			}
		})
	}
}

func TestAJobThatNeverReachesTheOtherHostBecomesADeadLetter(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		f.start(sim.Program{}, nil, "order.paid")
		f.startPaused(sim.Program{}, "order.refunded")
		f.isKept("order.refunded")
		sim.Advance(time.Hour)
		if f.Log.Count("job.deferred") != 50 || f.Log.Count("job.dead", "unregistered") != 1 {
			t.Errorf("the log is:\n%s", &f.Log)
		}
	})
}

func TestAStoppedHostCountsForHalfAMinute(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		f.start(sim.Program{}, nil, "order.paid")
		f.startPaused(sim.Program{}, "order.refunded").Stop()
		sim.Advance(15 * time.Second)
		if !f.isKept("order.refunded") {
			t.Error("a job is skipped while the host may be restarting")
		}
		sim.Advance(time.Minute)
		if f.broker.Held("billing").Waiting() > 0 || f.isKept("order.refunded") {
			t.Error("jobs wait for a host that has gone")
		}
	})
}

// skipFor publishes jobs that no host handles, two a second.
func (f fleet) skipFor(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); sim.Advance(400 * time.Millisecond) {
		if f.isKept("order.viewed") {
			f.T.Fatal("a job waits although no host handles it")
		}
	}
}

// setDown begins or ends an outage of the store for all hosts.
func (f fleet) setDown(isDown bool) {
	f.State.Intercept(func(_ context.Context, _ []state.Call, call func() error) error {
		if isDown {
			return errors.New("down")
		}
		return call()
	})
}

func TestABusyHostKeepsTheJobsOfAHostThatStartsInAnOutage(t *testing.T) {
	// After the shorter one, the new host must not wait a whole interval before it reports.
	for _, outage := range []time.Duration{0, time.Minute} {
		run(t, "skip", func(t *testing.T, f fleet) {
			f.start(sim.Program{}, nil, "order.paid")
			f.skipFor(15 * time.Second)
			f.setDown(true)
			f.startPaused(sim.Program{}, "order.refunded")
			if !f.isKept("order.refunded") {
				t.Errorf("%s: a job is skipped although its host is ready", outage)
			}
			sim.Advance(outage)
			f.setDown(false)
			f.start(sim.Program{}, nil, "order.paid")
			sim.Advance(time.Minute)
			if f.Log.Count("job.skipped", "order.refunded") > 0 || f.Log.Count("job.deferred", "order.refunded") == 0 {
				t.Errorf("%s: the job does not wait for its host:\n%s", outage, &f.Log)
			}
		})
	}
}

// The older host is idle, so only its regular report can show it the outage.
func TestAnIdleHostKeepsTheJobsOfAHostThatStartsInAnOutage(t *testing.T) {
	refusals := map[string]func([]state.Call) bool{
		"all calls": func([]state.Call) bool { return true },
		"writes":    func(calls []state.Call) bool { return strings.Contains(fmt.Sprint(calls), "handlers") },
	}
	for name, isRefused := range refusals {
		for phase := time.Duration(0); phase < 10*time.Second; phase += time.Second {
			for _, endsAtStart := range []bool{false, true} {
				run(t, "skip", func(t *testing.T, f fleet) {
					f.start(sim.Program{}, nil, "order.paid")
					sim.Advance(time.Minute + phase)
					f.State.Intercept(func(_ context.Context, calls []state.Call, call func() error) error {
						if isRefused(calls) {
							return errors.New("refused")
						}
						return call()
					})
					f.startPaused(sim.Program{}, "order.refunded")
					sim.Advance(10 * time.Millisecond)
					if endsAtStart {
						f.setDown(false)
					}
					if !f.isKept("order.refunded") {
						t.Errorf("%s fail, phase %s, until the start %t: a job is skipped although its host is ready", name, phase, endsAtStart)
					}
				})
			}
		}
	}
}

func TestAnOutageDelaysAStartLongOnlyIfJobsWouldBeDropped(t *testing.T) {
	for setting, want := range map[string]time.Duration{"skip": 12 * time.Second, "dead": 1500 * time.Millisecond, "wait": 1500 * time.Millisecond} {
		run(t, setting, func(t *testing.T, f fleet) {
			f.setDown(true)
			began := time.Now()
			f.launch(sim.Program{}, nil, "order.paid")
			if waited := time.Since(began); waited < want || waited > want+time.Second {
				t.Errorf("%s: the start took %s of the virtual clock, want %s", setting, waited, want)
			}
			if isLogged := f.Log.Count("host.waiting") == 1; isLogged != (setting == "skip") {
				t.Errorf("%s: want only a long wait in the log:\n%s", setting, &f.Log)
			}
		})
	}
}

func TestAShutdownEndsTheWaitOfAReload(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		h := f.start(sim.Program{}, nil, "order.paid")
		f.setDown(true)
		cfg := h.Service.Config()
		next, err := h.PrepareReload(cfg, cfg.Processes) // It adds the process mail.
		testenv.Must(t, err)
		defer next.Close()
		ctx, shutDown := context.WithCancel(t.Context())
		defer shutDown()
		time.AfterFunc(5*time.Second, shutDown)
		began := time.Now()
		_, err = next.Apply(ctx)
		testenv.Must(t, err)
		if waited := time.Since(began); waited != 5*time.Second {
			t.Errorf("the reload took %s of the virtual clock, want it to wait until the shutdown after 5s", waited)
		}
	})
}

func TestAHostThatStartsJustAfterAnOutageWaitsForTheOthersToReport(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		newer := f.State.Connect()
		newer.Down.Store(true)
		f.startPaused(sim.Program{State: newer}, "order.refunded")
		sim.Advance(time.Minute)
		f.launch(sim.Program{}, nil, "order.paid")
		f.push("order.refunded")
		f.push("order.viewed")
		sim.Advance(1900 * time.Millisecond)
		newer.Down.Store(false)
		sim.Advance(1200 * time.Millisecond)
		if f.Log.Count("job.skipped", "order.refunded") > 0 || f.Log.Count("job.skipped", "order.viewed") != 1 {
			t.Errorf("want only the job that no host handles to be skipped:\n%s", &f.Log)
		}
	})
}

// A host whose pool holds dead connections returns several seconds after the store.
func TestAStartingHostWaitsTenSecondsForAHostThatIsSlowToReturn(t *testing.T) {
	// After the short outage, only the silence of the earlier host shows it. After the long one, only the gap does.
	for _, outage := range []time.Duration{0, time.Minute} {
		run(t, "skip", func(t *testing.T, f fleet) {
			slow := f.State.Connect()
			f.startPaused(sim.Program{State: slow}, "order.paid")
			sim.Advance(time.Minute)
			slow.Down.Store(true)
			f.startPaused(sim.Program{State: slow}, "order.refunded")
			sim.Advance(outage)
			f.launch(sim.Program{}, nil, "order.paid")
			f.push("order.refunded")
			f.push("order.viewed")
			sim.Advance(7 * time.Second)
			slow.Down.Store(false)
			sim.Advance(5 * time.Second)
			if f.Log.Count("job.skipped", "order.refunded") > 0 || f.Log.Count("job.skipped", "order.viewed") != 1 {
				t.Errorf("%s: want only the job that no host handles to be skipped:\n%s", outage, &f.Log)
			}
		})
	}
}

func TestAHostWhoseFirstAnnouncementHangsIsKnownWhenItIsReady(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		f.Features = []sim.Feature{sim.With(jobtypes.Attachment)}
		f.start(sim.Program{}, nil, "order.paid")
		var hasHung atomic.Bool
		f.State.Intercept(func(ctx context.Context, _ []state.Call, call func() error) error {
			if hasHung.Swap(true) {
				return call()
			}
			<-ctx.Done()
			// The older host takes a reading just before the newer one would start without a report.
			time.AfterFunc(1400*time.Millisecond, func() { f.push("order.viewed") })
			return ctx.Err()
		})
		f.startPaused(sim.Program{}, "order.refunded")
		if !f.isKept("order.refunded") {
			t.Errorf("a job is skipped although its host is ready:\n%s", &f.Log)
		}
	})
}

func TestAnOutageThatEndedLongAgoDelaysNoJob(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		f.startPaused(sim.Program{}, "order.paid")
		f.setDown(true)
		sim.Advance(time.Minute)
		f.setDown(false)
		sim.Advance(20 * time.Second)
		f.start(sim.Program{}, nil, "order.paid")
		if f.isKept("order.viewed") {
			t.Error("a job waits although all hosts are back")
		}
	})
}

func TestAStartingHostPausesOnlyForAJobThatWouldEnd(t *testing.T) {
	for _, isDown := range []bool{false, true} {
		run(t, "skip", func(t *testing.T, f fleet) {
			f.startPaused(sim.Program{}, "order.refunded")
			f.launch(sim.Program{}, nil, "order.paid")
			f.setDown(isDown)
			jobType := map[bool]string{false: "order.refunded", true: "order.viewed"}[isDown]
			if !f.isKept(jobType) {
				t.Errorf("the host still holds a job of the type %s", jobType)
			}
		})
	}
}

func TestAHostThatMayHaveMissedAnAnnouncementSkipsNothingInAnOutage(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		older := f.State.Connect()
		newer := f.State.Connect()
		f.start(sim.Program{State: older}, nil, "order.paid")
		f.startPaused(sim.Program{State: newer}, "order.refunded")
		older.Down.Store(true)
		newer.Down.Store(true)
		sim.Advance(time.Minute) // The store drops the report.
		if !f.isKept("order.refunded") {
			t.Error("a job is skipped during the outage")
		}
		older.Down.Store(false)
		sim.Advance(5 * time.Second)
		if !f.isKept("order.viewed") {
			t.Error("a job is skipped before all hosts can report again")
		}
		newer.Down.Store(false)
		sim.Advance(2 * time.Minute)
		if f.Log.Count("job.skipped", "order.viewed") != 1 || f.Log.Count("job.skipped", "order.refunded") != 0 {
			t.Errorf("want only the job without a handler to be skipped in the end:\n%s", &f.Log)
		}
	})
}

// idleThroughOutage starts a host whose last reading is old when the store fails.
func (f fleet) idleThroughOutage(refusal error, patterns ...string) (isDown *atomic.Bool) {
	store := f.State.Connect()
	f.start(sim.Program{State: store}, refusal, patterns...)
	sim.Advance(5 * time.Second)
	store.Down.Store(true)
	return &store.Down
}

func TestAnOutageUsesNoDeferralOfAJobThatWouldBeSkipped(t *testing.T) {
	testenv.Full(t)
	// The handler * stands for a resident worker that refuses the job.
	for _, pattern := range []string{"order.paid", "*"} {
		run(t, "skip", func(t *testing.T, f fleet) {
			var returns atomic.Int64
			count := func(e *core.Event) {
				if e.Kind == eventkind.Finished && strings.Contains(e.ErrText, "outage of the state store") {
					returns.Add(1)
				}
			}
			f.Features = append(f.Features, sim.Extending(func(*config.Process) core.Extension { return core.Extension{Listener: count} }))
			isDown := f.idleThroughOutage(core.Fail(jobrun.ErrUnregistered), pattern)
			f.isKept("order.viewed")
			sim.Advance(3 * time.Hour) // Deferrals would have ended after one.
			if f.broker.Held("billing").Waiting() != 1 || f.Log.Count("job.dead") > 0 {
				t.Errorf("%s: the job has not waited:\n%s", pattern, &f.Log)
			}
			// A delay of 1 s would make it over 10,000.
			if n := returns.Load(); n < 180 || n > 300 {
				t.Errorf("%s: the job was postponed %d times for the outage, want about once a minute", pattern, n)
			}
			isDown.Store(false)
			sim.Advance(75 * time.Second)
			if f.Log.Count("job.skipped", "order.viewed") != 1 {
				t.Errorf("%s: the job is not skipped after the outage", pattern)
			}
		})
	}
}

func TestTheSettingAppliesSoonAfterAShortOutage(t *testing.T) {
	for setting, message := range map[string]string{"skip": "job.skipped", "dead": "job.dead"} {
		run(t, setting, func(t *testing.T, f fleet) {
			isDown := f.idleThroughOutage(nil, "order.paid")
			if !f.isKept("order.viewed") {
				t.Errorf("%s: a job has ended although another host may handle it", setting)
			}
			sim.Advance(35 * time.Second)
			isDown.Store(false)
			sim.Advance(15 * time.Second)
			if f.Log.Count(message, "order.viewed", "unregistered") != 1 {
				t.Errorf("%s: the job still waits:\n%s", setting, &f.Log)
			}
		})
	}
}

func TestAHostWithoutFleetDataSkipsAtOnce(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		withoutFleet := sim.Program{Edit: func(cfg *config.Config) { cfg.State.NoFleet = true }}
		f.start(withoutFleet, nil, "order.paid")
		f.startPaused(sim.Program{}, "order.refunded")
		if f.isKept("order.refunded") {
			t.Error("a job waits although its host cannot read the others' types")
		}
	})
}

// deny refuses the calls whose text has a part, as a Redis ACL would.
func (f fleet) deny(part string) {
	f.State.Intercept(func(_ context.Context, calls []state.Call, call func() error) error {
		if strings.Contains(fmt.Sprint(calls), part) {
			return secret.Denied(errors.New("NOPERM this user has no permissions to run the command"))
		}
		return call()
	})
}

func TestAMissingPermissionIsAnOutage(t *testing.T) {
	for calls, part := range map[string]string{"all calls": "", "writes": "handlers"} {
		for _, setting := range []string{"skip", "dead"} {
			for _, hadIt := range []bool{false, true} {
				run(t, setting, func(t *testing.T, f fleet) {
					if !hadIt {
						f.deny(part)
					}
					f.start(sim.Program{}, nil, "order.paid")
					f.deny(part)
					sim.Advance(time.Minute)
					if !f.isKept("order.viewed") {
						t.Errorf("%s, %s denied, after the start %t: the job is gone, although another host may handle it", setting, calls, hadIt)
					}
				})
			}
		}
	}
}

func TestAHostWithTheSameTypesStartsAtOnce(t *testing.T) {
	run(t, "skip", func(t *testing.T, f fleet) {
		began := time.Now()
		f.launch(sim.Program{}, nil, "order.paid")
		f.launch(sim.Program{}, nil, "order.paid")
		f.launch(sim.Program{Processes: []string{"mail"}}, nil, "mail.send")
		if waited := time.Since(began); waited >= time.Second {
			t.Errorf("three hosts took %s of the virtual clock", waited)
		}
	})
}
