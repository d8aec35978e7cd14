package track

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

// longWaits lets all calls of Wait that have lasted a while share one read in each watchInterval.
type longWaits struct {
	store  entryStore
	closed context.Context

	mu   sync.Mutex
	next *waitRound // nil while nobody waits for one
}

// waitRound is one shared read.
type waitRound struct {
	ids  map[string]bool
	done chan struct{}
	// unfinished has the keys of the records that give no reason to look again. It is complete once done is closed.
	unfinished map[string]bool
}

// sleep returns when the record with a key may have finished, or could not be read. It reports false if ctx has ended.
func (w *longWaits) sleep(ctx context.Context, id, key string) bool {
	for w.closed.Err() == nil {
		round := w.join(id)
		select {
		case <-ctx.Done():
			return false
		case <-round.done:
		}
		if !round.unfinished[key] {
			break
		}
	}
	return true
}

func (w *longWaits) join(id string) *waitRound {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.next == nil {
		w.next = &waitRound{ids: map[string]bool{}, done: make(chan struct{})}
		time.AfterFunc(watchInterval, w.read)
	}
	w.next.ids[id] = true
	return w.next
}

func (w *longWaits) read() {
	w.mu.Lock()
	round := w.next
	w.next = nil
	w.mu.Unlock()
	defer close(round.done)
	ctx, cancel := context.WithTimeout(w.closed, recordstore.LookupTimeout)
	defer cancel()
	if ctx.Err() != nil {
		return
	}
	unfinished := map[string]bool{}
	err := w.store.modify(ctx, slices.Collect(maps.Keys(round.ids)), func(n *jobrecord.Entry) { // nothing changes
		for _, e := range n.Records {
			if e.Visible() && !e.State.Finished() && !e.IsCopy {
				unfinished[e.Key()] = true
			}
		}
	})
	if err == nil { // Otherwise each call of Wait reads its own record.
		round.unfinished = unfinished
	}
}
