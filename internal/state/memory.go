package state

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"
)

// Memory is a Store for one OS process.
type Memory struct {
	mu      sync.Mutex
	start   time.Time // entries hold times as durations since start
	entries map[string]entry
	numbers map[string]int64
	sweepAt int // number of entries at which the expired ones are removed
}

type entry struct {
	value       string
	next, retry time.Duration // see Rate
	expires     time.Time
}

var _ Store = (*Memory)(nil)

// NewMemory returns an empty store.
func NewMemory() *Memory {
	return &Memory{start: time.Now(), entries: map[string]entry{}, numbers: map[string]int64{}}
}

// Acquire implements Store.
func (m *Memory) Acquire(_ context.Context, lease time.Duration, claims ...Claim) ([]Status, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	statuses := make([]Status, len(claims))
	for i, c := range claims {
		value := m.get(c.Key).value
		if own := leasedPrefix + c.Owner; value == "" || value == own {
			value = own
			m.set(c.Key, entry{value: own}, lease)
		}
		statuses[i] = statusOf(value, c)
	}
	return statuses, nil
}

// Finish implements Store.
func (m *Memory) Finish(_ context.Context, claims ...Claim) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range claims {
		switch value := m.get(c.Key).value; {
		case c.TTL > 0 && !strings.HasPrefix(value, donePrefix):
			m.set(c.Key, entry{value: donePrefix + c.JobID}, c.TTL)
		case value == leasedPrefix+c.Owner:
			delete(m.entries, c.Key)
		}
	}
	return nil
}

// Advance implements Store.
func (m *Memory) Advance(_ context.Context, key string, value int64) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.numbers[key] = max(m.numbers[key], value)
	return m.numbers[key], nil
}

// Reserve implements Store.
func (m *Memory) Reserve(_ context.Context, key string, rate Rate) (time.Duration, bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, e := time.Since(m.start), m.get(key)
	e.next = max(e.next, now)
	at := max(e.next-rate.Tolerance, now)
	ok := at-now <= rate.MaxWait
	if ok {
		e.next += rate.Interval
	} else {
		at = min(max(at, e.retry), at+retryHorizon)
		e.retry = at + rate.Interval
	}
	m.set(key, e, e.next-now+time.Second)
	return at - now, ok, nil
}

func (m *Memory) get(key string) entry {
	if e := m.entries[key]; time.Now().Before(e.expires) {
		return e
	}
	return entry{}
}

func (m *Memory) set(key string, e entry, ttl time.Duration) {
	now := time.Now()
	if len(m.entries) >= m.sweepAt {
		maps.DeleteFunc(m.entries, func(_ string, e entry) bool { return !now.Before(e.expires) })
		m.sweepAt = max(2*len(m.entries), 1024)
	}
	e.expires = now.Add(ttl)
	m.entries[key] = e
}
