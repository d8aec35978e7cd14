package core

import (
	"math"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/engineapi/suspectgate"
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
	// externalLeeway is the most further recoveries that a job with an external handler gets; see task.leeway.
	externalLeeway = 4
	// Up to maxForgiven recoveries, any new checkpoint shows that a job is no poison job. After that it takes a
	// run of longestIsolation, because a poison job may save a new value, such as the time, before each crash.
	maxForgiven = 7

	// firstIsolation is how long a suspect without a counted crash stays alone; see task.isolationTime.
	firstIsolation = 5 * time.Second

	metaCrashRecoveries = "crashRecoveries"
)

// readCrashCounts notes the counts with which a decoded task was delivered.
func (t *task) readCrashCounts() {
	t.found = t.delivery.Found.N
	t.deliveredCrashes = t.job.Meta.Crashes()
	t.recoveries = t.job.Meta.known.crashRecoveries
}

// judgeCrashCounts finds out whether a task is a suspect. It takes the engine's provisional
// counts out of the job, so that no handler, retry or dead letter has them.
func (t *task) judgeCrashCounts() {
	if t.recoveries > 0 {
		t.job.Meta.Delete(metaCrashRecoveries)
	}
	// A Charged copy has the crash of its coming run in its count. At its first delivery, that run has not begun.
	hasNotCrashed := t.delivery.Charged && t.found == 0
	if t.settings.Gate.TakeFalseCrash(t.falseCrash(t.deliveredCrashes)) || hasNotCrashed {
		t.uncountCrash()
	}
	t.forgivable = t.found > 0 && t.found <= maxForgiven
	t.suspect = t.looksSuspect()
}

func (t *task) looksSuspect() bool {
	// Only isolation counts a crash in the envelope, so such a job has been a suspect before.
	wasIsolated := t.restoreBody != nil || t.job.Meta.Crashes() > 0
	if wasIsolated {
		return true
	}
	// Nearly every job ends here, which spares it the search in leeway.
	if t.found+t.recoveries == 0 {
		return false
	}
	found := t.found - t.leeway()
	return found >= isolateAfter || found+t.recoveries >= isolateAfterWaits
}

// leeway is the part of MaxCrashes that a job spends beside other jobs. A handler in another OS process can crash
// this one only through what they share, such as a container's memory. So only its last runs are isolated.
func (t *task) leeway() int {
	if !slices.Contains(t.settings.Handlers.external, t.pattern) {
		return 0
	}
	return max(min(t.settings.MaxCrashes-1, externalLeeway), 0)
}

// maxCrashes is the highest meta.crashes with which the job still runs. The leeway is subtracted, because
// meta.crashes lacks the crashes that happened beside other jobs.
func (t *task) maxCrashes() int { return t.settings.MaxCrashes - t.leeway() }

// isolationTime is how long a suspect runs alone before other jobs start beside it. One of those may then cause a
// crash that counts against it. So the time grows fourfold with each count, and the last run is alone to its end.
func (t *task) isolationTime() time.Duration {
	// This many steps would give almost four days, and far more would overflow the shift.
	const mostSteps = 8
	crashes := max(t.job.Meta.Crashes(), 0)
	if crashes >= min(t.maxCrashes(), mostSteps) {
		return math.MaxInt64
	}
	return firstIsolation << (2 * crashes)
}

// limitRecoveries corrects the count of a broker that has taken the job's yields for crashes, or does not know of
// its progress.
func (t *task) limitRecoveries(crashes int) {
	t.delivery.Found.N = min(t.delivery.Found.N, crashes)
	t.found = min(t.found, crashes)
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
	// The broker still has the higher count, so a requeue must store this body in its place.
	t.restoreBody = t.job.Append(nil)
}

// recordFalseCrash is called when a task leaves the engine. The broker may have the crash that was counted in
// advance, but this OS process has survived.
func (t *task) recordFalseCrash() {
	mayBeCounted := t.stale || t.restoreBody != nil
	if t.isIsolated() && mayBeCounted && t.isLost() {
		t.settings.Gate.RecordFalseCrash(t.falseCrash(t.job.Meta.Crashes() + 1))
	}
}

func (t *task) falseCrash(crashes int) suspectgate.FalseCrash {
	return suspectgate.FalseCrash{Queue: t.settings.Binding.Queue, ID: t.job.ID, Crashes: crashes}
}

// mustNotWait reports whether a waiting task is to be replaced at the broker: because it was
// recovered from a crash, or because it is a Charged copy that keeps jobs of other keys from being
// delivered.
//
// A replaced copy must be isolated again, and its next copy has to wait again. Each copy therefore
// waits twice as long as the one before, until one is admitted.
func (t *task) mustNotWait(now time.Time) bool {
	waited := now.Sub(t.waitingSince)
	// Another crash during the wait would make the job a suspect, although it has not run.
	if t.found > 0 {
		return waited >= waitRecheckInterval
	}
	// postponement counts the replaced copies on top of the recoveries that make a suspect.
	replacedCopies := t.recoveries - isolateAfterWaits - t.leeway() + 1
	limit := backoff.Policy{First: shortWait, Limit: maxWait}.Step(replacedCopies)
	return t.delivery.Charged && t.waitsFor.key != "" && waited >= limit
}

// countedBody is the envelope with one more crash, to be stored before an isolated run. The crash is counted
// in advance, because no code of this OS process runs after it.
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
	recoveries := t.recoveries + t.found
	// The job's isolated run is still to come, so it must return as a suspect. The extra recovery tells
	// mustNotWait that one more copy has been replaced.
	if t.restoreBody != nil {
		recoveries = max(recoveries, isolateAfterWaits+t.leeway()) + 1
	}
	return waiting(t.withRecoveries(recoveries), t.wait, delay)
}
