package host

import (
	"context"

	"github.com/goconsumer/consumer/internal/state"
)

// keyWatcher is a Redis driver whose server can report that a key has changed.
type keyWatcher interface {
	WatchKey(key string) (mayHaveChanged func(context.Context) bool, stop func())
}

// StateWatch saves the reads of a loop that polls one key of the state store. The zero value saves none.
type StateWatch struct {
	store          *state.Store
	mayHaveChanged func(context.Context) bool
	stop           func()
}

// WatchState returns a watch for the Call.Key of a script. The caller closes it.
func (s *Stores) WatchState(key string) StateWatch {
	cfg := s.StateConfig()
	if cfg.State == nil || cfg.State.Transport == "" || s.backend != nil {
		return StateWatch{}
	}
	store, _ := s.State() // the loop's reads report an error
	server, _ := s.StoreDriver(cfg, cfg.State.Transport)
	watcher, ok := server.(keyWatcher)
	if !ok || store == nil {
		return StateWatch{}
	}
	w := StateWatch{store: store}
	w.mayHaveChanged, w.stop = watcher.WatchKey(state.RedisKey(cfg.State.Prefix, key))
	return w
}

// Unchanged reports whether a read that followed the previous call is still valid. It is false during
// an outage, because reads find out when that ends. Calls must not overlap.
func (w StateWatch) Unchanged(ctx context.Context) bool {
	if w.store == nil {
		return false
	}
	_, down := w.store.Outage()
	return !w.mayHaveChanged(ctx) && !down
}

// Close ends the watch.
func (w StateWatch) Close() {
	if w.store != nil {
		w.stop()
	}
}
