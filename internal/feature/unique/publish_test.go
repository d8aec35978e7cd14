package unique

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

var errDown = errors.New("down")

func newKeys(t *testing.T) keys {
	store := state.NewMemory()
	t.Cleanup(func() { store.Close(context.Background()) })
	return keys{store: store, process: "p"}
}

func jobWith(id, name string, value any) *core.Job {
	job := &core.Job{ID: id, Type: "t"}
	job.Meta.Set(name, value)
	return job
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
		g, b := newKeys(t), &broker{}
		jobs := unique("a", "k", "plain", "", "b", "k", "c", "short")
		jobs[3].Job.Meta.Set("uniqueForMs", []byte("1000.0"))
		errs := g.publish(t.Context(), jobs, time.Hour, b.publish)
		if duplicate, ok := errors.AsType[*DuplicateError](errs[2]); !ok || duplicate.JobID != "a" {
			t.Errorf("got %v", errs)
		}
		time.Sleep(time.Minute)
		g.publish(t.Context(), unique("d", "k", "e", "short"), time.Hour, b.publish)
		time.Sleep(time.Hour)
		g.publish(t.Context(), unique("f", "k"), time.Hour, b.publish)
		if want := []string{"a", "plain", "c", "e", "f"}; !slices.Equal(b.stored, want) {
			t.Errorf("stored %v, want %v", b.stored, want)
		}
	})
}

func TestConcurrentDuplicateWaitsForTheFirstOutcome(t *testing.T) {
	for first, want := range map[string]string{"first": "first", "lost": "second"} {
		synctest.Test(t, func(t *testing.T) {
			g, b := newKeys(t), &broker{delay: 3 * state.LeaseTime}
			go g.publish(t.Context(), unique(first, "k"), time.Hour, b.publish)
			synctest.Wait()
			errs := g.publish(t.Context(), unique("second", "k"), time.Hour, b.publish)
			if !slices.Equal(b.stored, []string{want}) || (errs == nil) != (want == "second") {
				t.Errorf("after %s: stored %v, errors %v", first, b.stored, errs)
			}
		})
	}
}
