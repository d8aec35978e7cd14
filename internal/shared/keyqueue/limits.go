// Package keyqueue has the parts that the drivers of keyed queues share.
package keyqueue

import "sync"

// TurnSize returns how many jobs a key gets in one turn of a claim of limit jobs. A claim far exceeds the
// slots only while jobs take microseconds. Several of them then make one turn, which saves work at the broker.
func TurnSize(limit, slots int) int { return max(limit/max(slots, 64), 1) }

// Limits is the state of a core.KeyLimiter. Its zero value limits no key. It is safe for concurrent use.
type Limits struct {
	mu        sync.Mutex
	remaining map[string]int
}

// Set replaces the limits, and reports whether a key may now have more jobs than before.
func (l *Limits) Set(remaining map[string]int) (raised bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, before := range l.remaining {
		after, isLimited := remaining[key]
		raised = raised || !isLimited || after > before
	}
	l.remaining = remaining
	return raised
}

// Get returns the limited keys, and how many more jobs each may have. Neither result is nil.
func (l *Limits) Get() (keys []string, counts []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	keys = make([]string, 0, len(l.remaining))
	counts = make([]int, 0, len(l.remaining))
	for key, count := range l.remaining {
		keys = append(keys, key)
		counts = append(counts, count)
	}
	return keys, counts
}

// Use counts a delivery against the limit of its key.
func (l *Limits) Use(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.remaining[key] > 0 {
		l.remaining[key]--
	}
}
