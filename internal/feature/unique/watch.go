package unique

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	// retryInterval is the longest time between two tries to write pending changes.
	retryInterval = 10 * time.Second
	// maxPending bounds the changes that wait through an outage.
	maxPending = 20_000
)

// watcher frees the keys of jobs that have left their queue without a worker that would do so.
type watcher struct {
	feature *Feature
	// pending has the changes that the store has missed.
	pending *writer.Queue[change]
	// expiredAt belongs to the loop of the reconciler.
	expiredAt time.Time
}

func newWatcher(f *Feature) *watcher {
	w := &watcher{feature: f}
	w.pending = writer.NewQueue(f.Stores.Writer(), writer.Policy{MaxRetry: retryInterval}, writer.Bounds{Pending: maxPending, Batch: maxPending / 10}, w.write)
	return w
}

// apply writes changes after those that are pending. Changes that the store misses become pending.
// If they are lost too, a key expires by itself or is freed early.
func (w *watcher) apply(ctx context.Context, changes ...change) error {
	err := w.pending.Flush(ctx)
	if err == nil && len(changes) > 0 {
		err = w.write(ctx, changes)
	}
	if err != nil {
		w.pending.Offer(changes...)
	}
	return err
}

// list is apply for new keys, which must not become pending. It tries the store even after an earlier failure.
func (w *watcher) list(ctx context.Context, changes ...change) error {
	shared, err := w.feature.Stores.State()
	if err != nil {
		return err
	}
	return applyByProcess(ctx, storeOn(shared), changes)
}

func (w *watcher) write(ctx context.Context, changes []change) error {
	shared, err := w.feature.Stores.State()
	if err != nil {
		return err
	}
	if !shared.Up(ctx) {
		return host.Errorf(core.ErrUnavailable, "the state store cannot list unique keys")
	}
	return applyByProcess(ctx, storeOn(shared), changes)
}

func applyByProcess(ctx context.Context, st store, changes []change) error {
	byProcess := map[string][]change{}
	for _, c := range changes {
		byProcess[c.process] = append(byProcess[c.process], c)
	}
	for process, own := range byProcess {
		if err := st.apply(ctx, process, own); err != nil {
			return err
		}
	}
	return nil
}

func removals(process string, claims []state.Claim, freed bool) (changes []change) {
	for _, claim := range claims {
		changes = append(changes, change{kind: changeRemove, process: process, claim: claim, freed: freed})
	}
	return changes
}
