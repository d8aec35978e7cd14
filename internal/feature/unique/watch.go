package unique

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/idle"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// pollInterval applies while no watched job is due.
	pollInterval = 10 * time.Second
	// idleGrace is the time for a job that is due to reach its queue.
	idleGrace = 5 * time.Second
	// watchedFor bounds how long after its due time a key is watched, if its queue is never idle.
	watchedFor = 7 * 24 * time.Hour
	// maxPending bounds the changes that wait through an outage.
	maxPending = 20_000
	freeBatch  = 250
)

// watcher frees the keys of jobs that have left their queue without a worker that would do so.
type watcher struct {
	service *host.Service
	used    chan struct{} // capacity 1; wakes an idle run

	mu          sync.Mutex
	store       store    // nil until the first use
	pending     []change // the changes that the store has missed, oldest first
	stopRetries func()   // nil until the first failure or close
}

func newWatcher(s *host.Service) *watcher { return &watcher{service: s, used: make(chan struct{}, 1)} }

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
	notify.Wake(w.used)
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
	notify.Wake(w.used)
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
		w.stopRetries = wait.Every(ctx, pollInterval, func() { _ = w.apply(ctx) }) // the store logs its outage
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

// run frees keys while a host runs. The stores log their errors, and the next round repeats the work.
func (w *watcher) run(ctx context.Context, hasState bool) error {
	if !hasState {
		return nil
	}
	shared, err := w.service.State()
	if err != nil {
		return nil //nolint:nilerr // publishing reports it
	}
	quiet := storeOn(shared.Quiet())
	observer := idle.NewObserver(w.service)
	// If the store is in memory, no other program can take a key, so there is no work before the first use.
	if w.service.StateConfig().State.Transport == "" {
		notify.Wait(ctx, w.used)
	}
	for pause := pollInterval; wait.Sleep(ctx, pause); {
		processes, _ := quiet.processes(ctx)
		pause = pollInterval
		if len(processes) > 0 {
			pause = idle.Interval
		}
		for process, seen := range observer.Observe(ctx, processes) {
			w.free(ctx, shared, quiet, process, seen.IdleAt)
		}
	}
	return nil
}

// free frees the keys whose jobs were due before their queue was idle. It only stops watching those
// that are older than watchedFor.
func (w *watcher) free(ctx context.Context, shared *state.Store, st store, process string, idleAt time.Time) {
	freed, example := 0, ""
	for more := true; more; {
		isGone := time.Since(idleAt) < watchedFor
		age := watchedFor
		if isGone {
			age = time.Since(idleAt) + idleGrace
		}
		claims, err := st.overdue(ctx, process, age, freeBatch)
		if err == nil && isGone {
			var lost []state.Claim
			lost, err = shared.FreeDone(ctx, claims...)
			if len(lost) > 0 {
				freed, example = freed+len(lost), lost[0].JobID
			}
		}
		if err == nil && len(claims) > 0 {
			err = st.apply(ctx, process, removals(process, claims, isGone))
		}
		more = err == nil && len(claims) == freeBatch
	}
	if freed > 0 {
		w.service.Logger().Warn("unique.freed", "process", process, "keys", freed, "jobId", example, "detail", "no worker or queue has their jobs")
	}
}

func removals(process string, claims []state.Claim, freed bool) (changes []change) {
	for _, claim := range claims {
		changes = append(changes, change{kind: changeRemove, process: process, claim: claim, freed: freed})
	}
	return changes
}
