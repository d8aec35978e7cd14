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
	// delay keeps jobs delayed, retrying or running until the old worker has been killed.
	delay = 20 * time.Second
)

func TestJobsOfTheBaselineReleasesAreFinished(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			old := build(t, release, workerPackage)
			e2e.On(t, func(t *testing.T, b e2e.Broker) { finishOldJobs(e2e.NewPlay(t, b, "1"), old) }, "Redis", "RabbitMQ", "Kafka")
			if slices.Contains(since(postgresRelease), release) {
				t.Run("PostgreSQL", func(t *testing.T) {
					t.Parallel()
					finishOldJobs(postgresLab(t, old), old)
				})
			}
		})
	}
}

// finishOldJobs lets a release leave jobs in every state, and expects the current build to finish them.
func finishOldJobs(l *e2e.Lab, old e2e.Binary) {
	u := &upgrade{Lab: l, old: old, payloads: map[string]string{}}
	u.Edit("handler_timeout: 2s", "handler_timeout: 5m", "base_delay: 100ms", "base_delay: "+delay.String())
	u.storeWithOldRelease()
	before := len(u.ReadLedger())
	migrate(e2e.CLI{Lab: l, Binary: e2e.Worker})
	u.finishWithCurrentBuild(before)
	u.check(u.ReadLedger()[before:])
}

// upgrade holds the ids of the jobs that the old release left in each state.
type upgrade struct {
	*e2e.Lab
	old                                      e2e.Binary
	ready, delayed, retrying, inFlight, dead []string
	payloads                                 map[string]string // by id
	due                                      time.Time         // no delayed job is due earlier
}

func (u *upgrade) command(binary e2e.Binary, args ...string) string {
	u.T.Helper()
	code, stdout, stderr := u.Run(binary, append(args, "--process=play")...)
	if code != 0 {
		u.T.Fatalf("%v: exit code %d: %s", args, code, stderr)
	}
	return stdout
}

func (u *upgrade) publish(script string, flags ...string) []string {
	u.T.Helper()
	payload := `{` + script + `,"big":9007199254740993,"text":"größer <&>"}`
	args := []string{"publish", "--type=play.job", "--count=" + strconv.Itoa(perState), "--payload=" + payload}
	ids := strings.Fields(u.command(u.old, append(args, flags...)...))
	for _, id := range ids {
		u.payloads[id] = payload
	}
	return ids
}

func (u *upgrade) storeWithOldRelease() {
	u.dead = u.publish(`"do":["FAIL"]`)
	worker := u.Start(u.old, nil, "run", "--process=play")
	e2e.Eventually(u.T, time.Minute, "the jobs have failed", func() bool { return len(u.ReadLedger()) >= perState })
	worker.Stop(time.Minute)

	u.retrying = u.publish(`"do":["RETRY","SUCCESS"]`)
	u.inFlight = u.publish(`"ms":` + strconv.FormatInt(delay.Milliseconds(), 10))
	worker = u.Start(u.old, nil, "run", "--process=play")
	e2e.Eventually(u.T, time.Minute, "the retries are stored and the slow jobs run", func() bool {
		return len(worker.Logged("job.retry")) >= perState && len(u.StartedRuns()) >= 3*perState
	})
	worker.Kill()

	u.due = time.Now().Add(delay)
	u.delayed = u.publish(`"ms":0`, "--delay="+delay.String())
	u.ready = u.publish(`"ms":0`)
}

// finishWithCurrentBuild replays the dead jobs and runs a worker until every job has ended
// in a run after the given number of old ones.
func (u *upgrade) finishWithCurrentBuild(oldRuns int) {
	listing := u.command(e2e.Worker, "dlq", "ls", "-o", "json")
	for _, want := range append([]string{"the script says FAIL"}, u.dead...) {
		if !strings.Contains(listing, want) {
			u.T.Errorf("dlq ls lacks %q: %s", want, listing)
		}
	}
	u.command(e2e.Worker, "dlq", "replay")
	worker := u.StartPlay()
	e2e.Eventually(u.T, 2*time.Minute, "every job has ended", func() bool {
		return len(e2e.Results(u.ReadLedger()[oldRuns:], "SUCCESS", "FAIL")) == 5*perState
	})
	u.AwaitEmpty("play", time.Minute)
	worker.Stop(time.Minute)
}

func (u *upgrade) check(runs []e2e.Run) {
	for _, run := range runs {
		if want := u.payloads[run.ID]; string(run.Payload) != want {
			u.T.Errorf("job %s has payload %s, want %s", run.ID, run.Payload, want)
		}
		if early := u.due.UnixMilli() - run.Start; early > 0 && slices.Contains(u.delayed, run.ID) {
			u.T.Errorf("delayed job %s ran %d ms early", run.ID, early)
		}
		if run.Attempt != 1 && !slices.Contains(u.retrying, run.ID) {
			u.T.Errorf("job %s ran as attempt %d, want 1", run.ID, run.Attempt)
		}
	}
	succeeded := slices.Collect(maps.Keys(e2e.Results(runs, "SUCCESS")))
	e2e.SameIDs(u.T, "succeeded", succeeded, slices.Concat(u.ready, u.delayed, u.retrying, u.inFlight))
	left := u.Contents("play")
	e2e.SameIDs(u.T, "dead again after the replay", e2e.OnceEach(u.Broker, left.Dead), u.dead)
	if left.Waiting() > 0 {
		u.T.Errorf("jobs are left on the broker: %+v", left)
	}
}
