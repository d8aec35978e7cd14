package core

import (
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
)

// A broker counts a crash against every delivery that the crashed worker held, whether its job ran
// or only waited. This file decides from those counts which jobs are suspected poison jobs.
//
// A job that is recovered and then has to wait was probably waiting during the crash too, and would
// be during the next one. The admitter therefore replaces it at the broker, which clears the count.
// The job could still be a poison job whose permit died with its worker. So the count moves into
// the envelope, as meta.crashRecoveries, where it takes more crashes to make the job a suspect.
const (
	// isolateAfter is the number of recoveries that make a job a suspect if it did not wait in
	// between. After only one, it may merely have run next to the job that crashed the worker.
	isolateAfter = 2
	// isolateAfterWaits is that number for a job that did wait.
	isolateAfterWaits = 4

	metaCrashRecoveries = "crashRecoveries"
)

// readCrashCounts finds out whether a decoded task is a suspect. It takes the engine's provisional
// counts out of the job, so that no handler, retry or dead letter has them.
func (t *task) readCrashCounts(gate *Gate) {
	t.recoveries = t.job.Meta.known.crashRecoveries
	if t.recoveries > 0 {
		t.job.Meta.Delete(metaCrashRecoveries)
	}
	found := t.delivery.Found.N
	notRunYet := t.delivery.Charged && found == 0
	if notRunYet || gate.takeFalseCrash(t.falseCrash(t.job.Meta.Crashes())) {
		t.uncountCrash()
	}
	t.suspect = t.looksSuspect()
}

func (t *task) looksSuspect() bool {
	found := t.delivery.Found.N
	return t.restoreBody != nil || t.job.Meta.Crashes() > 0 ||
		found >= isolateAfter || found+t.recoveries >= isolateAfterWaits
}

// limitRecoveries corrects the count of a broker that has taken the job's yields for crashes.
func (t *task) limitRecoveries(crashes int) {
	t.delivery.Found.N = min(t.delivery.Found.N, crashes)
	t.suspect = t.looksSuspect()
}

// uncountCrash subtracts the crash that was counted in advance for this run.
func (t *task) uncountCrash() {
	crashes := t.job.Meta.Crashes() - 1
	if crashes > 0 {
		t.job.Meta.setCount("crashes", crashes)
	} else {
		t.job.Meta.Delete("crashes")
	}
	t.restoreBody = t.job.Append(nil)
}

func (t *task) falseCrash(crashes int) falseCrash {
	return falseCrash{queue: t.settings.Binding.Queue, id: t.job.ID, crashes: crashes}
}

// mustNotWait reports whether a waiting task is to be replaced at the broker: because it was
// recovered from a crash, or because it is a Charged copy that keeps jobs of other keys from being
// delivered.
//
// A replaced copy must be isolated again, and its next copy has to wait again. Each copy therefore
// waits twice as long as the one before, until one is admitted.
func (t *task) mustNotWait(now time.Time) bool {
	waited := now.Sub(t.waitingSince)
	if t.delivery.Found.N > 0 {
		return waited >= waitRecheckInterval
	}
	copies := t.recoveries - isolateAfterWaits + 1
	limit := backoff.Policy{First: shortWait, Limit: maxWait}.Step(copies)
	return t.delivery.Charged && t.waitsFor.key != "" && waited >= limit
}

// countedBody is the envelope with one more crash, to be stored before an isolated run.
func (t *task) countedBody() []byte { return t.countedJob().Append(nil) }

func (t *task) countedJob() *Job {
	counted := t.withRecoveries(t.recoveries)
	counted.Meta.setCount("crashes", t.job.Meta.Crashes()+1)
	return counted
}

// withRecoveries returns a copy of the job with meta.crashRecoveries, unless n is 0.
func (t *task) withRecoveries(n int) *Job {
	job := *t.job
	if n > 0 {
		job.Meta.setCount(metaCrashRecoveries, n)
	}
	return &job
}

// postponement is the decision that returns a waiting task to the broker. It keeps the evidence that
// the broker drops.
func (t *task) postponement(delay time.Duration) Decision {
	recoveries := t.recoveries + t.delivery.Found.N
	if t.restoreBody != nil { // its isolated run is still to come
		recoveries = max(recoveries, isolateAfterWaits) + 1
	}
	return waiting(t.withRecoveries(recoveries), t.wait, delay)
}
