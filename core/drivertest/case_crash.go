package drivertest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// crashCases cover redelivery, crash counts and poison jobs after worker crashes and outages.
func crashCases() []testCase {
	return []testCase{
		{Name: "what a vanished worker held is delivered again", run: crashRedelivers},
		{Name: "a vanished worker raises the count of what it held and of nothing else", Exercises: []string{"CrashCount"},
			needs: countsCrashes, run: crashIncrementsFound},
		{Name: "a retried job starts with a clean count", Exercises: []string{"CrashCount"}, needs: countsCrashes, run: retryClearsCount},
		{Name: "a job that kills its worker is stopped and takes no innocent along", Exercises: []string{"CrashCount", "Isolator"},
			needs: func(p powers) bool { return countsCrashes(p) && p.Isolator }, run: poisonJobIsIsolated},
		{Name: "a suspect is found charged when it vanishes alone", Exercises: []string{"Isolator"},
			needs: func(p powers) bool { return p.Isolator }, run: isolateSurvivesCrash},
		{Name: "crashes at random moments lose nothing", run: repeatedCrashes},
		{Name: "a long job of a live worker is not taken away", run: longJobStays},
		{Name: "cut connections lose nothing and condemn no job",
			needs: harnessIs[Cutter], run: cutConnections},
		{Name: "an outage loses nothing and work goes on after it",
			needs: harnessIs[Outage], run: outageUnderLoad},
	}
}

func countsCrashes(p powers) bool { return p.CrashCount != core.SupportNone }

func crashRedelivers(k *kit) {
	d := k.open()
	k.publish(d, k.jobs(5, "job", "kit.job")...)
	held := k.receive(k.source(d, nopNotices{}), 5)
	k.crash(d)
	s := k.source(k.open(), nopNotices{})
	again := k.receiveWithin(s, 5, k.limits.Recovery+k.limits.Patience)
	if got, want := sorted(ids(again)), sorted(ids(held)); !slices.Equal(got, want) {
		k.Errorf("redelivered %v, want %v", got, want)
	}
	k.done(s, again...)
	k.awaitEmpty()
}

func sorted(s []string) []string {
	slices.Sort(s)
	return s
}

func crashIncrementsFound(k *kit) {
	publisher := k.open()
	k.publish(publisher, k.jobs(2, "held", "kit.job")...)
	for crashed := range 3 {
		d := k.open()
		got := k.receiveWithin(k.source(d, nopNotices{}), 2, k.limits.Recovery+k.limits.Patience)
		k.checkFound(got, crashed)
		k.crash(d)
	}
	s := k.source(k.open(), nopNotices{})
	got := k.receiveWithin(s, 2, k.limits.Recovery+k.limits.Patience)
	k.checkFound(got, 3)
	k.done(s, got...)
	k.publish(publisher, k.job("fresh", "kit.job"))
	fresh := k.receive(s, 1)
	k.checkFound(fresh, 0)
	k.done(s, fresh...)
}

func (k *kit) checkFound(ds []*core.Delivery, want int) {
	k.Helper()
	for _, d := range ds {
		missesExactCount := d.Found.Exact && d.Found.N != want
		if d.Found.N < want || missesExactCount {
			k.Errorf("%s has crash count %d (exact: %v), want %d", idOf(d.Body), d.Found.N, d.Found.Exact, want)
		}
	}
}

func retryClearsCount(k *kit) {
	d := k.open()
	k.publish(d, k.job("job", "kit.job"))
	k.receive(k.source(d, nopNotices{}), 1)
	k.crash(d)
	s := k.source(k.open(), nopNotices{})
	got := k.receiveWithin(s, 1, k.limits.Recovery+k.limits.Patience)[0]
	k.mustSettle(s, core.Settlement{D: got, Verdict: core.VerdictRetry, Next: k.next(got)})
	again := k.receive(s, 1)
	k.checkFound(again, 0)
	k.done(s, again...)
}

// poisonJobIsIsolated crashes and restarts the worker whenever the poison job runs, until
// that job is dead-lettered.
func poisonJobIsIsolated(k *kit) {
	const healthy, maxCrashes = 19, 2
	const work = 100 * time.Millisecond
	k.b.Concurrency = healthy + 1
	k.publish(k.open(), append(k.jobs(healthy, "healthy", "kit.job"), k.job("poison", "kit.kill"))...)

	kill := make(chan struct{})
	hs := handlers{
		"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, work) },
		"kit.kill": func(ctx context.Context, _ *core.Job) error {
			select {
			case kill <- struct{}{}:
			case <-ctx.Done():
			}
			<-ctx.Done() // a crashed handler never returns a result
			return context.Cause(ctx)
		},
	}
	dead := func() bool { return slices.Contains(k.ledger.outcomesOf("poison"), core.OutcomeDead) }
	limit := time.After(time.Duration(maxCrashes+4) * (k.limits.Recovery + k.limits.Patience))
	for !dead() {
		w := k.start(hs, func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
		finished := make(chan struct{})
		go func() {
			defer close(finished)
			for !dead() && k.backOff(k.ctx) {
			}
		}()
		select {
		case <-kill:
			<-time.After(work / 4) // let the healthy jobs start
			k.awaitSingleCopy("poison")
			w.crash()
		case <-finished:
		case <-limit:
			k.Fatalf("the poison job ran %d times and is not dead-lettered", len(k.ledger.runsOf("poison")))
		}
		if n := len(k.ledger.runsOf("poison")); n > maxCrashes+3 {
			k.Fatalf("the poison job ran %d times, want at most max_crashes (%d) + 3", n, maxCrashes)
		}
	}
	k.awaitLedger("every healthy job succeeds", k.limits.Recovery+k.limits.Patience, func(l *ledger) bool {
		return slices.Equal(l.unfinished(), []string{"poison"})
	})
	k.awaitEmpty()
	held := k.h.Held(k, k.b)
	if len(held.Dead) != 1 || held.Dead[0].Reason != jobrun.ReasonCrashed || held.Dead[0].Job == nil || held.Dead[0].Job.ID != "poison" {
		k.Errorf("dead letters are %+v, want only the poison job, reason crashed", held.Dead)
	}
}

// awaitSingleCopy waits for a slow broker to remove the original of a job that the driver has copied. A crash
// before that would leave both, each with its own count.
func (k *kit) awaitSingleCopy(id string) {
	k.Helper()
	k.await("the broker has one copy of "+id, k.limits.Patience, func() bool {
		copies := slices.DeleteFunc(k.h.Held(k, k.b).IDs(), func(other string) bool { return other != id })
		return len(copies) <= 1
	})
}

func isolateSurvivesCrash(k *kit) {
	d := k.open()
	j := k.job("job", "kit.job")
	k.publish(d, j)
	s := k.source(d, nopNotices{})
	got := k.receive(s, 1)[0]
	k.setMeta(j, "crashes", 1)
	alone, err := s.(core.Isolator).Isolate(k.ctx, got, j.Append(nil))
	if err != nil {
		k.Fatalf("isolate: %v", err)
	}
	if alone == nil {
		alone = k.receive(s, 1)[0]
	}
	if n := k.h.Held(k, k.b).Waiting(); n != 1 {
		k.Errorf("%d messages after Isolate, want 1", n)
	}
	k.checkCrashes(alone, 1)
	k.crash(d)
	next := k.source(k.open(), nopNotices{})
	again := k.receiveWithin(next, 1, k.limits.Recovery+k.limits.Patience)[0]
	k.checkCrashes(again, 1)
	k.done(next, again)
	k.awaitEmpty()
}

func (k *kit) checkCrashes(d *core.Delivery, want int) {
	k.Helper()
	j := k.decode(d.Body)
	if got := max(j.Meta.Crashes(), d.Crashes); got != want {
		k.Errorf("the envelope has meta.crashes %d, the driver %d, want %d", j.Meta.Crashes(), d.Crashes, want)
	}
}

func repeatedCrashes(k *kit) {
	const n, rounds = 60, 4
	k.b.Concurrency = 8
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	hs := handlers{"kit.job": func(ctx context.Context, j *core.Job) error {
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
		return failFirst(1, func() error { return errBusy })(ctx, j)
	}}
	for round := range rounds {
		w := k.start(hs)
		k.awaitLedger("the worker has finished a few jobs", k.limits.Recovery+k.limits.Patience, func(l *ledger) bool {
			return len(l.runsOf("")) >= (round+1)*n/(rounds+1)
		})
		w.crash()
	}
	k.start(hs)
	k.awaitFinished(k.limits.Recovery + 2*k.limits.Patience)
	k.awaitEmpty()
	if dead := k.h.Held(k, k.b).Dead; len(dead) > 0 {
		k.Errorf("%d dead letters, want none: %+v", len(dead), dead[0])
	}
	// Each crash may repeat the running and the prefetched jobs. A repeated first attempt whose retry
	// was already stored makes a second retry, which is no further repeat.
	runs := map[int]int{}
	for _, r := range k.ledger.runsOf("") {
		runs[r.attempt]++
	}
	repeats := runs[1] - n + max(runs[2]-runs[1], 0)
	if most := rounds * 2 * k.b.Concurrency; repeats > most || len(runs) != 2 {
		k.Errorf("%d repeats, want at most %d; runs of %d jobs by attempt: %v", repeats, most, n, runs)
	}
}

// longJobStays runs jobs for longer than the recovery time while a second worker could reclaim
// them.
func longJobStays(k *kit) {
	long := k.limits.Recovery + 500*time.Millisecond
	hs := handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, long) }}
	k.startPair(hs)
	k.publish(k.open(), k.jobs(2, "job", "kit.job")...)
	k.awaitFinished(2*long + k.limits.Patience)
	if runs := len(k.ledger.runsOf("")); runs != 2 {
		k.Errorf("%d runs of 2 long jobs", runs)
	}
	k.awaitEmpty()
}

func cutConnections(k *kit) {
	const n = 40
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	w := k.start(handlers{"kit.job": func(ctx context.Context, _ *core.Job) error { return sleep(ctx, 10*time.Millisecond) }},
		func(c *core.EngineConfig) { c.MaxCrashes = 1 })
	w.ready() // the engine does not retry OpenSource, so an earlier cut could stop it
	for i := range 8 {
		k.awaitLedger(fmt.Sprintf("work goes on after cut %d", i), k.limits.Recovery+k.limits.Patience, func(l *ledger) bool {
			return len(l.runsOf("")) >= 3*i
		})
		k.h.(Cutter).Cut(k, w.d)
	}
	k.awaitFinished(k.limits.Recovery + 2*k.limits.Patience)
	k.awaitEmpty()
	if dead := k.h.Held(k, k.b).Dead; len(dead) > 0 {
		k.Errorf("a dropped connection caused a dead letter: %+v", dead[0])
	}
}

func outageUnderLoad(k *kit) {
	const n = 40
	outage := k.h.(Outage)
	k.publish(k.open(), k.jobs(n, "job", "kit.job")...)
	w := k.start(handlers{"kit.job": failFirst(1, func() error { return errBusy })})
	k.awaitLedger("some jobs run", k.limits.Patience, func(l *ledger) bool { return len(l.runsOf("")) > n/4 })
	outage.Down(k, w.d)
	k.await("the worker is not ready while the broker is down", k.limits.Patience, func() bool { return !w.e.Status().Ready })
	outage.Up(k, w.d)
	recovery := k.limits.Recovery + 2*k.limits.Patience
	k.awaitFinished(recovery)
	w.readyWithin(recovery) // a part of the source that has no job may recover last
	k.awaitEmpty()
}
