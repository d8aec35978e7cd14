package upgrade

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const (
	perState = 3 // jobs
	// delay keeps jobs delayed or retrying until the recording has ended.
	delay = 20 * time.Second
	// delayLeft is how much of it remains for the current build, which must have started by then to run a job early.
	delayLeft = 8 * time.Second
)

// oldJobs holds the ids of the jobs that a release has left in each state.
type oldJobs struct {
	Ready, Delayed, Retrying, InFlight, Dead []string
	Payloads                                 map[string]string // by id
	// No delayed job is due before DelayedUntil, and no retry before RetryingUntil.
	DelayedUntil, RetryingUntil time.Time
}

func TestJobsInEveryStateAreFinished(t *testing.T) {
	t.Parallel()
	// The default tier has every release on Redis. On the other brokers, it has the last and each that stores jobs differently.
	quick := map[string][]string{
		"Redis":      releases,
		"PostgreSQL": {keysRelease, heldRelease, lastRelease},
		"RabbitMQ":   {lastRelease},
		"Kafka":      {keysRelease, lastRelease},
	}
	matrix{releases: releases, brokers: allBrokers, quick: quick}.run(t, func(_ *testing.T, u *upgrade) {
		u.Edit("handler_timeout: 2s", "handler_timeout: 5m", "base_delay: 100ms", "base_delay: "+delay.String())
		jobs := &oldJobs{Payloads: map[string]string{}}
		u.restore("jobs", notes{"jobs": jobs}, func(old e2e.CLI) {
			jobs.store(old)
			u.resumeAt = jobs.DelayedUntil.Add(-delayLeft)
		})
		oldRuns := len(u.ReadLedger())
		migrate(u.CLI)
		jobs.finish(u.CLI, oldRuns)
		jobs.check(u.CLI, u.ReadLedger()[oldRuns:])
	})
}

func (j *oldJobs) publish(old e2e.CLI, script string, flags ...string) []string {
	old.T.Helper()
	payload := `{` + script + `,"big":9007199254740993,"text":"größer <&>"}`
	ids := strings.Fields(old.Publish(append(flags, "--count="+strconv.Itoa(perState), "--payload="+payload)...))
	for _, id := range ids {
		j.Payloads[id] = payload
	}
	return ids
}

func (j *oldJobs) store(old e2e.CLI) {
	t := old.T
	j.Dead = j.publish(old, `"do":["FAIL"]`)
	worker := old.Work()
	e2e.Eventually(t, time.Minute, "the jobs have failed", func() bool { return len(old.ReadLedger()) >= perState })
	worker.Stop(time.Minute)

	j.Retrying = j.publish(old, `"do":["RETRY","SUCCESS"]`)
	j.InFlight = j.publish(old, `"ms":2000`)
	j.RetryingUntil = time.Now().Add(delay).UTC()
	worker = old.Work()
	e2e.Eventually(t, time.Minute, "the retries are stored and the slow jobs run", func() bool {
		return len(worker.Logged("job.retry")) >= perState && len(old.StartedRuns()) >= 3*perState
	})
	worker.Kill()
	if len(e2e.Results(old.ReadLedger(), "SUCCESS")) > 0 {
		t.Fatal("a slow job has ended before the kill: record on a machine with less load")
	}

	j.Ready = j.publish(old, `"ms":0`)
	j.DelayedUntil = time.Now().Add(delay).UTC()
	j.Delayed = j.publish(old, `"ms":0`, "--delay="+delay.String())
}

// finish replays the dead jobs and runs a worker until every job has ended in a run after the given number of old ones.
func (j *oldJobs) finish(current e2e.CLI, oldRuns int) {
	listing := current.Command("dlq", "ls", "--process=play", "-o", "json")
	for _, want := range append([]string{"the script says FAIL"}, j.Dead...) {
		if !strings.Contains(listing, want) {
			current.T.Errorf("dlq ls lacks %q: %s", want, listing)
		}
	}
	current.Command("dlq", "replay", "--process=play")
	worker := current.StartPlay()
	e2e.Eventually(current.T, 2*time.Minute, "every job has ended", func() bool {
		return len(e2e.Results(current.ReadLedger()[oldRuns:], "SUCCESS", "FAIL")) == 5*perState
	})
	current.AwaitEmpty("play", time.Minute)
	worker.Stop(time.Minute)
}

func (j *oldJobs) check(current e2e.CLI, runs []e2e.Run) {
	t := current.T
	for _, run := range runs {
		want := j.Payloads[run.ID]
		if string(run.Payload) != want {
			t.Errorf("job %s has payload %s, want %s", run.ID, run.Payload, want)
		}
		if slices.Contains(j.Delayed, run.ID) && run.Start < j.DelayedUntil.UnixMilli() {
			t.Errorf("delayed job %s ran %d ms early", run.ID, j.DelayedUntil.UnixMilli()-run.Start)
		}
		if run.Attempt > 1 && run.Start < j.RetryingUntil.UnixMilli() {
			t.Errorf("the retry of job %s ran %d ms early", run.ID, j.RetryingUntil.UnixMilli()-run.Start)
		}
		if run.Attempt != 1 && !slices.Contains(j.Retrying, run.ID) {
			t.Errorf("job %s ran as attempt %d, want 1", run.ID, run.Attempt)
		}
	}
	succeeded := slices.Collect(maps.Keys(e2e.Results(runs, "SUCCESS")))
	e2e.SameIDs(t, "succeeded", succeeded, slices.Concat(j.Ready, j.Delayed, j.Retrying, j.InFlight))
	left := current.Contents("play")
	e2e.SameIDs(t, "dead again after the replay", e2e.OnceEach(current.Broker, left.Dead), j.Dead)
	if left.Waiting() > 0 {
		t.Errorf("jobs are left on the broker: %+v", left)
	}
}

func TestOldPrioritiesDecideTheOrder(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(), func(_ *testing.T, u *upgrade) {
		u.Extend("priority: levels")
		u.Edit("concurrency: 8", "concurrency: 1")
		var lowestFirst []string
		u.restore("priorities", notes{"lowestFirst": &lowestFirst}, func(old e2e.CLI) {
			for _, level := range []string{"low", "normal", "medium", "high", "critical"} {
				lowestFirst = append(lowestFirst, old.Publish("--meta=priority="+level))
			}
		})
		migrate(u.CLI)
		u.Work()
		u.AwaitSuccess(limit, lowestFirst...)
		slices.Reverse(lowestFirst)
		wantRunsInOrder(u.CLI, lowestFirst)
	})
}
