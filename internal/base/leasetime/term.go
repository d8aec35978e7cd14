package leasetime

import (
	"sync"
	"time"
)

// Term is the time for which the owner of a lease is sure of it. It lapses when a tenth of the lease is left,
// which gives work time to stop before another host can take it.
//
// Call Renew first. It is safe for concurrent use.
type Term struct {
	mu     sync.Mutex
	end    time.Time
	timer  *time.Timer
	lapsed chan struct{}
}

// Renew records a renewal that was sent at began. If the term had lapsed, a new one begins.
func (t *Term) Renew(began time.Time, lease time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end = began.Add(lease - lease/10)
	if t.timer != nil && t.timer.Stop() {
		t.timer.Reset(time.Until(t.end))
		return
	}
	lapsed := make(chan struct{})
	t.lapsed = lapsed
	t.timer = time.AfterFunc(time.Until(t.end), func() { close(lapsed) })
}

// Lapsed returns a channel that is closed at the end of the current term.
func (t *Term) Lapsed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lapsed
}

// HasLapsed reports whether the current term has ended.
func (t *Term) HasLapsed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !time.Now().Before(t.end)
}
