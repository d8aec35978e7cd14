package state

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
)

var errDown = errors.New("down")

func newGuard() *Guard {
	return &Guard{Store: NewMemory(), Process: "p", Logger: slog.New(slog.DiscardHandler)}
}

func jobWith(id, name string, value any) *core.Job {
	job := &core.Job{ID: id, Type: "t"}
	job.Meta.Set(name, value)
	return job
}

func runIdempotent(t *testing.T, g *Guard, job *core.Job, handler func() error) (status core.ResultStatus) {
	defer func() {
		if recover() != nil {
			status = core.StatusRetry
		}
	}()
	wrapped := g.Idempotency(time.Hour)(func(context.Context, *core.Job) error { return handler() })
	return core.ResultOf(wrapped(t.Context(), job)).Status
}

func succeed() error { return nil }

func TestOnlySuccessMarksAKeyDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, job := newGuard(), jobWith("a", "idempotencyKey", 7)
		got := []core.ResultStatus{
			runIdempotent(t, g, job, func() error { return errDown }),
			runIdempotent(t, g, job, func() error { return core.Fail(nil) }),
			runIdempotent(t, g, job, func() error { panic("bug") }),
			runIdempotent(t, g, job, succeed),
			runIdempotent(t, g, jobWith("b", "idempotencyKey", "7"), succeed),
		}
		time.Sleep(time.Hour)
		got = append(got, runIdempotent(t, g, job, succeed))
		want := []core.ResultStatus{core.StatusRetry, core.StatusFail, core.StatusRetry, core.StatusSuccess, core.StatusDiscard, core.StatusSuccess}
		if !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestDuplicateIsDeferredForAsLongAsTheFirstRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, job := newGuard(), &core.Job{ID: "a"}
		var duplicate, other core.ResultStatus
		runIdempotent(t, g, job, func() error {
			time.Sleep(10 * leaseTime)
			duplicate, other = runIdempotent(t, g, job, succeed), runIdempotent(t, g, &core.Job{ID: "b"}, succeed)
			return nil
		})
		if duplicate != core.StatusDefer || other != core.StatusSuccess {
			t.Errorf("duplicate: %s, other job: %s", duplicate, other)
		}
	})
}

// broker confirms after a delay, and fails the job with the id "lost".
type broker struct {
	delay  time.Duration
	mu     sync.Mutex
	stored []string
}

func (b *broker) publish(_ context.Context, jobs []core.Outgoing) []error {
	time.Sleep(b.delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	errs := make([]error, len(jobs))
	for i, out := range jobs {
		if out.Job.ID == "lost" {
			errs[i] = errDown
		} else {
			b.stored = append(b.stored, out.Job.ID)
		}
	}
	return errs
}

func unique(idsAndKeys ...string) (jobs []core.Outgoing) {
	for pair := range slices.Chunk(idsAndKeys, 2) {
		jobs = append(jobs, core.Outgoing{Job: jobWith(pair[0], "uniqueKey", pair[1])})
	}
	return jobs
}

func TestUniqueKeyIsTakenForItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, b := newGuard(), &broker{}
		jobs := unique("a", "k", "plain", "", "b", "k", "c", "short")
		jobs[3].Job.Meta.Set("uniqueForMs", 1000)
		errs := g.PublishUnique(t.Context(), jobs, time.Hour, b.publish)
		if duplicate, ok := errors.AsType[*DuplicateError](errs[2]); !ok || duplicate.JobID != "a" {
			t.Errorf("got %v", errs)
		}
		time.Sleep(time.Minute)
		g.PublishUnique(t.Context(), unique("d", "k", "e", "short"), time.Hour, b.publish)
		time.Sleep(time.Hour)
		g.PublishUnique(t.Context(), unique("f", "k"), time.Hour, b.publish)
		if want := []string{"a", "plain", "c", "e", "f"}; !slices.Equal(b.stored, want) {
			t.Errorf("stored %v, want %v", b.stored, want)
		}
	})
}

func TestConcurrentDuplicateWaitsForTheFirstOutcome(t *testing.T) {
	for first, want := range map[string]string{"first": "first", "lost": "second"} {
		synctest.Test(t, func(t *testing.T) {
			g, b := newGuard(), &broker{delay: 3 * leaseTime}
			go g.PublishUnique(t.Context(), unique(first, "k"), time.Hour, b.publish)
			synctest.Wait()
			errs := g.PublishUnique(t.Context(), unique("second", "k"), time.Hour, b.publish)
			if !slices.Equal(b.stored, []string{want}) || (errs == nil) != (want == "second") {
				t.Errorf("after %s: stored %v, errors %v", first, b.stored, errs)
			}
		})
	}
}
