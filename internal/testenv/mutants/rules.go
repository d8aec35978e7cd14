package main

import (
	"cmp"
	"fmt"
)

// ruleMutants has a fault for each rule of the model in integration/combination. That very rule must fail, in a
// scenario with a crash.
func ruleMutants() (all []mutant) {
	for _, m := range ruleFaults() {
		m.bug = fmt.Sprintf("rule %s: %s", m.says, m.bug)
		m.says = fmt.Sprintf("rule %q: ", m.says)
		m.pkg = "./integration/combination"
		m.test = cmp.Or(m.test, "TestVirtualClock/crashes")
		all = append(all, m)
	}
	return all
}

// ruleFaults have the name of their rule in says.
func ruleFaults() []mutant {
	return []mutant{
		{
			says: "final state", bug: "a deferred job is dropped", file: "core/engine_decision.go",
			old: "Verdict: VerdictDefer, Outcome: OutcomeDeferred, Error: text, Next: &next,",
			new: "Verdict: VerdictDone, Outcome: OutcomeDeferred, Error: text, Next: &next,",
		},
		{
			says: "cancel", bug: "admission ignores cancellations", file: "internal/feature/tracking/track/recorder_stage.go",
			old: "\t\treturn nil\n\t}\n\th.recorder.applyMarkers(markers, runs)\n",
			new: "\t\treturn nil\n\t}\n\th.recorder.applyMarkers(markers, runs[:0])\n",
		},
		{
			says: "action", bug: "a reschedule overlooks a start", file: "internal/feature/tracking/track/actions_republish_start.go",
			old: "if mayBeStarting && !wait.Sleep(ctx, lag) {",
			new: "if mayBeStarting && !wait.Sleep(ctx, 0*lag) {",
		},
		{
			says: "notice", bug: "only a running job gets a notice", file: "internal/shared/jobrecord/cancel.go",
			old: "e.Withdrawn = !e.State.Finished() && e.State != StateActive",
			new: "e.Withdrawn = e.State == StateActive",
		},
		{
			says: "middleware", bug: "workflow steps skip the publish middleware", file: "internal/feature/workflow/middleware.go",
			old: "if !sub.Publishers.Intercepts() {",
			new: "if !sub.Publishers.Intercepts() || sub.source != nil {",
		},
		{
			says: "failure report", bug: "a job without attempts left is not reported", file: "core/engine_final_failure.go",
			old: "isFinal := t.decision.Verdict == VerdictDead ||",
			new: "isFinal := t.decision.Reason == jobrun.ReasonFailed ||",
		},
		{
			says: "time", bug: "a deadline is checked only at the fetch", file: "core/engine_task.go",
			old: "\tcase expires:",
			new: "\tcase expires && t.suspect:",
		},
		{
			says: "attempts", bug: "a crash uses an attempt", file: "core/engine_fetcher_prepare.go",
			old: "\tif d.Deferred > 0 {",
			new: "\tjob.Attempt += d.Found.N\n\tif d.Deferred > 0 {",
		},
		{
			says: "repeat", bug: "a failed job is retried after all", file: "core/engine_decision.go",
			old: "\t\treturn dead(jobrun.ReasonFailed, text)",
			new: "\t\treturn p.retried(job, r, text)",
		},
		{
			says: "outage", bug: "a result is dropped while the broker is away", file: "core/engine_settler.go",
			old: "case errors.Is(err, ErrStale):",
			new: "case !errors.Is(err, ErrTooLarge):",
		},
		{
			says: "suspect", bug: "one crash makes a suspect", file: "core/engine_suspect.go",
			old: "found >= isolateAfter ||",
			new: "found >= 1 ||",
		},
		{
			says: "pause", bug: "a paused engine goes on fetching", file: "core/engine_health.go",
			old: "return h.pausedLocked() || cmp.Or",
			new: "return h.source.Paused || cmp.Or",
		},
		{
			says: "operation", bug: "a removal reports an error after it has succeeded", file: "internal/ops/manage/jobs.go",
			old: "return j.remove(ctx, id, newErasure(j.deps))",
			new: "return cmp.Or(j.remove(ctx, id, newErasure(j.deps)), core.ErrUnavailable)",
		},
		{
			says: "order", bug: "the last job of a key goes first", file: "core/engine_sequencer.go",
			old: "t.sequence.waiting = append(t.sequence.waiting, t)",
			new: "t.sequence.waiting = slices.Insert(t.sequence.waiting, 0, t)",
		},
		{
			says: "strict order", bug: "a strict retry leaves its key", file: "core/engine_blocking.go",
			old: "return !isNotDue && t.retriesInPlace()",
			new: "return isNotDue && t.retriesInPlace()",
		},
		{
			says: "priority", bug: "the least urgent job gets the next permit", file: "core/engine_waitlist.go",
			old: "cmp.Compare(a.level(), b.level())",
			new: "cmp.Compare(b.level(), a.level())",
		},
		{
			says: "key overlap", bug: "the next job of a key does not wait", file: "core/engine_sequencer.go",
			old: "if t.bulk == nil || t.bulk != q.joinable {",
			new: "if t.bulk != q.joinable {",
		},
		{
			says: "rate", bug: "the rate is twice the limit", file: "internal/feature/ratelimit/ratelimit.go",
			old: "interval := limit.Interval()",
			new: "interval := limit.Interval() / 2",
		},
		{
			says: "concurrency", bug: "an engine has one slot too many", file: "core/engine_runner.go",
			old: "return int(r.concurrency.Load())",
			new: "return int(r.concurrency.Load()) + 1",
		},
		{
			says: "limit", bug: "the store grants one permit too many", file: "internal/feature/concurrency/limiter.go",
			old: "u.limit = l.limitOf(k)",
			new: "u.limit = l.limitOf(k) + 1",
		},
		{
			says: "checkpoint", bug: "a job takes the checkpoint of any other", file: "internal/feature/checkpoint/key.go",
			old: "hash.Sum(nil)[:16]",
			new: "hash.Sum(nil)[:0]",
		},
		{
			says: "resume", bug: "a retry is stored without its checkpoint", file: "core/engine_settler.go",
			old: "next, hasNewCheckpoint := t.withCheckpoint(d.Next)",
			new: "next, hasNewCheckpoint := d.Next, false",
		},
		{
			says: "recovery", bug: "a save does not reach the store", file: "core/engine_checkpointer.go",
			old: "\t\tc.putLocked()\n\t\tc.keepProgressLocked()",
			new: "\t\tc.keepProgressLocked()",
		},
		{
			says: "idempotency", bug: "a success frees its key", file: "internal/feature/idempotency/idempotency.go",
			old: "\t\t\tclaim.TTL = k.ttl\n\t\t\tfinish",
			new: "\t\t\tfinish",
		},
		{
			says: "unique", bug: "a window lasts for a second", file: "internal/feature/unique/publish.go",
			old: "TTL: windowOf(out.Job, window)}",
			new: "TTL: time.Second}",
		},
		{
			says: "finished", bug: "the key of a waiting job expires", file: "internal/feature/unique/publish.go",
			old: "expiryOf(out.Job, window, out.Delay)",
			new: "time.Millisecond",
		},
		{
			says: "debounce", bug: "a superseded job runs", file: "internal/feature/debounce/stage.go",
			old: "\t\tticket.Reject(core.Discard(supersededError{v.latestID}))\n",
			new: "",
		},
		{
			says: "leftover", bug: "a dead job keeps its checkpoint", file: "core/engine_checkpoint_task.go",
			old: "(t.decision.Verdict == VerdictDone || t.decision.Verdict == VerdictDead)",
			new: "t.decision.Verdict == VerdictDone",
		},
		{
			says: "record", bug: "only the last outcome of a batch is recorded", file: "internal/feature/tracking/track/recorder_outcome.go",
			old: "\t\tr.finish(false)\n",
			new: "\t\tif i == len(runs)-1 {\n\t\t\tr.finish(false)\n\t\t}\n",
		},
		{
			says: "status", bug: "only known symptoms are problems", file: "internal/ops/status/progress.go", test: "TestVirtualClock/stalls",
			old: "isOld := age > q.config.BacklogWarning &&",
			new: "isOld := age > time.Hour &&",
		},
		{
			says: "outcome", bug: "a retry is reported as a death", file: "internal/feature/outcome/reporter.go",
			old: "\tif e.Outcome == core.OutcomeDead {",
			new: "\tif e.Failed() {",
		},
		{
			says: "workflow end", bug: "a workflow with a failed step succeeds", file: "internal/feature/workflow/tablestore/graph.go",
			old: "w.end(s.Phase == phaseComplete)",
			new: "w.end(true)",
		},
		{
			says: "workflow cancel", bug: "a cancellation is not stored", file: "internal/feature/workflow/control.go",
			old: "\t_, err = w.control(ctx, h, c, nil)\n\treturn err\n}",
			new: "\t_ = h\n\treturn err\n}",
		},
		{
			says: "step needs", bug: "a step waits for all its needs but one", file: "internal/feature/workflow/tablestore/step.go",
			old: "s.OpenNeeds == 0 ||",
			new: "s.OpenNeeds <= 1 ||",
		},
		{
			says: "step once", bug: "the copy of a step that has succeeded runs", file: "internal/feature/workflow/stage.go",
			old: "\t\tr.ticket.Reject(core.Discard(&duplicate.Error{JobID: r.job.ID}))\n",
			new: "",
		},
		{
			says: "step owner", bug: "the copy of a running step does not wait", file: "internal/feature/workflow/stage.go",
			old: "\t\tr.ticket.Wait(core.Wait{Reason: \"step runs elsewhere\", Key: r.job.ID, Retry: ownerDelay})\n",
			new: "",
		},
		{
			says: "signal", bug: "a rejection counts as an approval", file: "internal/feature/workflow/tablestore/signal.go",
			old: "\tif s.Reason == \"\" {",
			new: "\tif s.Reason != model.ReasonTimedOut {",
		},
		{
			says: "branch", bug: "the skips of a reply are dropped", file: "internal/feature/workflow/skip.go",
			old: "r.replySkips = names",
			new: "r.replySkips = nil",
		},
		{
			says: "rejected branch", bug: "a join ignores a failure whose fallback it does not wait for", file: "internal/feature/workflow/tablestore/joins.go",
			old: "return finalVeto",
			new: "return noVeto",
		},
		{
			says: "commit", bug: "a job that has committed runs again", file: "core/engine_fetcher_prepare.go", test: "TestRealBrokers/PostgreSQL/plain",
			old: "\t\tt.handler = alreadyFinished\n",
			new: "",
		},
	}
}
