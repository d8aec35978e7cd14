package track

import (
	"context"
	"slices"
)

// park keeps updates whose record another transaction has locked. It copies them, because their callers
// take them for written. The rules allow any order of updates.
func (b *buffer) park(updates []*update) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, u := range updates {
		parked := *u
		parked.size = 0
		if b.reserveLocked(&parked, u.size) {
			b.parked = append(b.parked, &parked)
			b.parkedWrites.wake()
		}
	}
}

func (b *buffer) retryParked(ctx context.Context) error {
	if !b.writeParked(ctx) {
		b.parkedWrites.wake()
	}
	return nil
}

// writeParked tries the oldest parked updates again, beside the other writes. It reports whether it has
// stored them all.
func (b *buffer) writeParked(ctx context.Context) bool {
	b.mu.Lock()
	batch := slices.Clone(b.parked[:min(len(b.parked), writeBatch)])
	b.mu.Unlock()
	if len(batch) == 0 {
		return true
	}
	err := b.write(ctx, batch) // It parks them again if they are still locked.
	if err != nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, u := range batch {
		b.bytes -= u.size
	}
	b.parked = slices.Delete(b.parked, 0, len(batch))
	return len(b.parked) == 0
}
