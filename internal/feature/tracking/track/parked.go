package track

import (
	"context"
	"slices"
)

// park keeps updates whose record another transaction has locked. It copies them, because their callers
// take them for written. The rules allow any order of updates.
func (t *Tracker) park(updates []*update) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range updates {
		parked := *u
		parked.size = 0
		if t.reserveLocked(&parked, u.size) {
			t.buffer.parked = append(t.buffer.parked, &parked)
			t.parkedStream.Wake()
		}
	}
}

func (t *Tracker) retryParked(context.Context) error {
	if t.running.Err() == nil && !t.writeParked(t.running) {
		t.parkedStream.Wake()
	}
	return nil
}

// writeParked tries the oldest parked updates again, beside the other writes. It reports whether it has
// stored them all.
func (t *Tracker) writeParked(ctx context.Context) bool {
	t.mu.Lock()
	batch := slices.Clone(t.buffer.parked[:min(len(t.buffer.parked), writeBatch)])
	t.mu.Unlock()
	if len(batch) == 0 {
		return true
	}
	err := t.write(ctx, batch) // It parks them again if they are still locked.
	if err != nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range batch {
		t.buffer.bytes -= u.size
	}
	t.buffer.parked = slices.Delete(t.buffer.parked, 0, len(batch))
	return len(t.buffer.parked) == 0
}
