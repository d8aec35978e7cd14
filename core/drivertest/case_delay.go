package drivertest

import (
	"time"

	"github.com/goconsumer/consumer/core"
)

// delayCases cover the accuracy and durability of delayed jobs.
func delayCases() []testCase {
	return []testCase{
		{Name: "a delayed retry is never early and late by no more than stated", Exercises: []string{"Delay"},
			needs: canDelay, run: retryDelays},
		{Name: "a delayed publish is never early and late by no more than stated", Exercises: []string{"Delay"},
			needs: canDelay, run: publishDelays},
		{Name: "delayed jobs outlive the process that stored them and the one that would have run them", Exercises: []string{"Delay"},
			needs: canDelay, run: delayedOutliveCrashes},
	}
}

func canDelay(p powers) bool { return p.Delay != core.SupportNone }

// mixedDelays, in milliseconds, puts short delays behind long ones to expose head-of-line
// blocking.
var mixedDelays = []time.Duration{900, 100, 500, 300, 100, 700, 10, 400}

// wallClock strips the monotonic reading, because due times follow the wall clock even when it
// is adjusted.
func wallClock() time.Time { return time.Now().Round(0) }

func (k *kit) checkLateness(what string, wanted, waited time.Duration) {
	k.Helper()
	switch {
	case waited < wanted:
		k.Errorf("%s came after %v, %v early", what, waited, wanted-waited)
	case waited > wanted+k.limits.Late:
		k.Errorf("%s came after %v, %v late; the limit is %v", what, waited, waited-wanted, k.limits.Late)
	}
}

func retryDelays(k *kit) {
	_, s := openWith(k, k.jobs(len(mixedDelays), "job", "kit.job")...)
	wanted := map[string]time.Duration{}
	settled := map[string]time.Time{}
	var batch []core.Settlement
	for i, got := range k.receive(s, len(mixedDelays)) {
		delay := mixedDelays[i] * time.Millisecond
		id := idOf(got.Body)
		wanted[id], settled[id] = delay, wallClock()
		batch = append(batch, core.Settlement{D: got, Verdict: core.VerdictRetry, Next: k.next(got), Delay: delay})
	}
	k.mustSettle(s, batch...)
	for range mixedDelays {
		got := k.receive(s, 1)[0]
		id := idOf(got.Body)
		k.checkLateness(id, wanted[id], time.Since(settled[id]))
		k.done(s, got)
	}
	k.awaitEmpty()
}

func publishDelays(k *kit) {
	d := k.open()
	msgs := make([]core.Message, len(mixedDelays))
	wanted := map[string]time.Duration{}
	for i, j := range k.jobs(len(mixedDelays), "job", "kit.job") {
		msgs[i] = envelope(j)
		msgs[i].Delay = mixedDelays[i] * time.Millisecond
		wanted[j.ID] = msgs[i].Delay
	}
	s := k.source(d, nopNotices{})
	start := wallClock()
	k.send(d, msgs...)
	sending := time.Since(start)
	for range mixedDelays {
		got := k.receive(s, 1)[0]
		id := idOf(got.Body)
		if waited := time.Since(start); waited < wanted[id] || waited > wanted[id]+sending+k.limits.Late {
			k.Errorf("%s came %v after it was published with a delay of %v (publishing took %v, the limit is %v)",
				id, waited, wanted[id], sending, k.limits.Late)
		}
		k.done(s, got)
	}
}

// delayedOutliveCrashes crashes workers while jobs are delayed, promoted and delivered. It
// detects any moment at which a job is not stored durably.
func delayedOutliveCrashes(k *kit) {
	const n = 90
	first := k.open()
	msgs := make([]core.Message, n)
	for i, j := range k.jobs(n, "job", "kit.job") {
		msgs[i] = envelope(j)
		msgs[i].Delay = 50*time.Millisecond + time.Duration(i)*2*time.Millisecond
	}
	k.send(first, msgs...)
	k.source(first, nopNotices{})
	k.crash(first)
	for round := range 3 {
		w := k.start(handlers{"kit.job": succeed})
		k.awaitLedger("some delayed jobs run", k.limits.Recovery+k.limits.Patience, func(l *ledger) bool {
			return len(l.runsOf("")) > round*n/3
		})
		w.crash()
	}
	k.start(handlers{"kit.job": succeed})
	k.awaitFinished(k.limits.Recovery + k.limits.Patience)
	k.awaitEmpty()
}
