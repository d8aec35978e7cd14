package unique

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// retryInterval is the time between two tries to write pending changes.
	retryInterval = 10 * time.Second
	// maxPending bounds the changes that wait through an outage.
	maxPending = 20_000
)

// watcher frees the keys of jobs that have left their queue without a worker that would do so.
type watcher struct {
	service *host.Service
	// expiredAt belongs to the loop of the reconciler.
	expiredAt time.Time

	mu          sync.Mutex
	store       store    // nil until the first use
	pending     []change // the changes that the store has missed, oldest first
	stopRetries func()   // nil until the first failure or close
}

func newWatcher(s *host.Service) *watcher { return &watcher{service: s} }

// open returns a store with its own health, since an account may use keys without being able to list them.
func (w *watcher) open() (store, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.store == nil {
		shared, err := w.service.State()
		if err != nil {
			return nil, err
		}
		w.store = storeOn(shared.Separate("unique"))
	}
	return w.store, nil
}

// apply writes changes after those that are pending. Changes that the store misses become pending.
// If they are lost too, a key expires by itself or is freed early.
func (w *watcher) apply(ctx context.Context, changes ...change) error {
	w.mu.Lock()
	changes = append(w.pending, changes...)
	w.pending = nil
	w.mu.Unlock()
	if len(changes) == 0 {
		return nil
	}
	err := w.write(ctx, changes)
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		changes = append(changes, w.pending...)
		w.pending = changes[max(len(changes)-maxPending, 0):]
		w.startRetriesLocked()
	}
	return err
}

// list is apply for new keys, which must not become pending. It tries the store even after an earlier failure.
// An account that may not list keys can still take them, so that is no error.
func (w *watcher) list(ctx context.Context, changes ...change) error {
	st, err := w.open()
	if err != nil {
		return err
	}
	err = applyByProcess(ctx, st, changes)
	if state.IsDenied(err) {
		return nil
	}
	return err
}

// startRetriesLocked writes pending changes in the background, because a publisher may make no
// further call.
func (w *watcher) startRetriesLocked() {
	if w.stopRetries == nil {
		ctx := context.Background()
		w.stopRetries = wait.Every(ctx, retryInterval, func() { _ = w.apply(ctx) }) // the store logs its outage
	}
}

// close makes a last try to write the pending changes.
func (w *watcher) close(ctx context.Context) error {
	w.mu.Lock()
	stop := w.stopRetries
	w.stopRetries = func() {}
	w.mu.Unlock()
	if stop != nil {
		stop()
	}
	_ = w.apply(ctx) // the store has logged its outage
	return nil
}

func (w *watcher) write(ctx context.Context, changes []change) error {
	st, err := w.open()
	if err != nil {
		return err
	}
	if !st.Up(ctx) {
		return host.Errorf(core.ErrUnavailable, "the state store cannot list unique keys")
	}
	return applyByProcess(ctx, st, changes)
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
