package breaker

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

const (
	syncInterval = 250 * time.Millisecond
	// idleAfter is how long the stream goes on without a job.
	idleAfter = 5 * time.Second
	// reloadInterval is how often all records are read. That shows a loss which hasLostWritesLocked has missed.
	reloadInterval = 10 * time.Second
	// unusedLease is how long a lease is kept for a job that does not come back for it.
	unusedLease = time.Second
	// longestProbe is how long the lease of a running probe is renewed.
	longestProbe = 2 * time.Minute
)

// startLocked makes sure that the stream runs.
func (b *board) startLocked() {
	if b.running {
		return
	}
	b.running = true
	b.loaded = make(chan struct{})
	b.used.Store(true)
	b.stream.Hurry()
}

// round keeps the board current while jobs use it. It repeats a failed call only for that long.
func (b *board) round(ctx context.Context) error {
	b.mu.RLock()
	isRunning := b.running
	b.mu.RUnlock()
	if !isRunning { // The last round has stored the change that asked for this one.
		return nil
	}
	if b.stream.IsClosing() {
		b.flush(ctx)
		return nil
	}
	reload := time.Since(b.reloadedAt) > reloadInterval || !b.current.Load()
	if b.sync(ctx, reload) != nil {
		b.reloadedAt = time.Time{}
	} else if reload {
		b.reloadedAt = time.Now()
	}
	if b.used.Swap(false) {
		b.usedAt = time.Now()
	}
	if time.Since(b.usedAt) <= idleAfter || !b.stop() {
		b.stream.Wake()
	}
	return nil
}

// stop reports whether the stream may end, because nothing is left to store.
func (b *board) stop() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if len(e.changes) > 0 || e.view.Prober == b.id {
			return false
		}
	}
	b.running = false
	b.current.Store(false)
	return true
}

// flush stores the last changes, and frees the leases that no probe uses.
func (b *board) flush(ctx context.Context) {
	b.mu.Lock()
	pending := false
	for _, e := range b.entries {
		e.wantAt = time.Time{}
		pending = pending || len(e.changes) > 0 || e.view.Prober == b.id
	}
	b.mu.Unlock()
	if pending {
		_ = b.sync(ctx, false) // the leases expire if this fails
	}
}

// sync sends the board's changes and takes over those of other hosts. If the store fails, the
// changes hold for this board alone until it is back.
func (b *board) sync(ctx context.Context, reload bool) error {
	cursor, writes, sent := b.prepare(reload)
	reply, err := b.store.sync(ctx, cursor, writes)

	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.takeOverLocked(reply, cursor == 0, writes, sent)
	} else {
		for _, e := range b.entries {
			e.decideAlone()
		}
	}
	b.pruneLocked()
	if !b.current.Swap(true) {
		close(b.loaded)
	}
	return err
}

// prepare returns the writes, and for each the number of changes that it contains.
func (b *board) prepare(reload bool) (cursor int64, writes []write, sent []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, e := range b.entries {
		b.tendLeaseLocked(key, e)
		if e.revision == 0 && !e.view.restricts() && !e.view.counts() && !e.view.heldClosed() { // no other host knows the key
			e.base = e.view
			e.changes = nil
			e.unsaved = false
		}
		if (len(e.changes) > 0 || e.unsaved) && len(writes) < maxWrites {
			writes = append(writes, write{key, e.revision, e.view})
			sent = append(sent, len(e.changes))
		}
	}
	if reload || b.cursor == 0 {
		return 0, writes, sent
	}
	// The reply is to repeat the latest known write, for hasLostWritesLocked.
	return b.cursor - 1, writes, sent
}

// hasLostWritesLocked reports whether an incremental reply lacks the record of the latest known write.
// A failover loses the newest writes first. The record may also have expired, which costs one needless reload.
func (b *board) hasLostWritesLocked(reply changes) bool {
	_, isInReply := reply.records[b.cursorKey]
	return !isInReply
}

// tendLeaseLocked renews the lease of a running probe, and frees one that no job has used.
func (b *board) tendLeaseLocked(key string, e *entry) {
	if e.probe != nil && time.Since(e.probe.began) > longestProbe {
		e.probe = nil // the probe's result still counts when it ends
	}
	if e.view.Prober != b.id {
		return
	}
	switch {
	case e.probe != nil && e.view.LeaseEnd.since(b.nowLocked()) < state.LeaseTime*2/3:
		b.leaseLocked(key)
	case e.probe == nil && time.Since(e.wantAt) > unusedLease:
		b.applyLocked(key, func(r record, _ instant) record { return r.unleased(b.id) })
	}
}

func (b *board) leaseLocked(key string) {
	b.applyLocked(key, func(r record, now instant) record { return r.leased(b.id, now, state.LeaseTime) })
}

// takeOverLocked applies a reply. If it is complete, it has every stored record.
func (b *board) takeOverLocked(reply changes, complete bool, writes []write, sent []int) {
	b.clockOffset = time.Until(time.UnixMilli(int64(reply.now)))
	b.cursor = reply.cursor
	if !complete && b.hasLostWritesLocked(reply) {
		b.cursor = 0
	}
	for i, w := range writes {
		e := b.entries[w.key]
		switch reply.outcomes[i] {
		case written:
			e.changes = e.changes[sent[i]:]
		case noRoom:
			e.decideAlone()
			e.unsaved = false
			e.revision = 0
		case conflict:
			// After a failover, the conflicting record can be older than any that this board has seen.
			_, isInReply := reply.records[w.key]
			if !isInReply {
				b.cursor = 0
			}
		}
	}
	for key, r := range reply.records {
		if r.revision == reply.cursor {
			b.cursorKey = key
		}
		e := b.entries[key]
		if e == nil {
			e = &entry{}
			b.entries[key] = e
		}
		if r.revision != e.revision {
			b.rebaseLocked(key, e, r)
		}
	}
	for key, e := range b.entries {
		if _, exists := reply.records[key]; complete && !exists && e.revision != 0 && !e.unsaved {
			b.rebaseLocked(key, e, stored{})
		}
	}
}

// rebaseLocked applies the changes of an entry to a record from the store. A breaker that has opened without
// the store stays open if that record only counts failures, and the next call stores it.
func (b *board) rebaseLocked(key string, e *entry, r stored) {
	e.revision = r.revision
	openedAlone := e.unsaved && e.base.probes()
	if openedAlone && r.counts() && !r.restricts() {
		return
	}
	e.base = r.record
	e.unsaved = false
	view := e.base
	for _, c := range e.changes {
		view = c(view)
	}
	b.showLocked(key, e, view.at(b.nowLocked()))
}

func (e *entry) decideAlone() {
	if len(e.changes) > 0 {
		e.base = e.view
		e.changes = nil
		e.unsaved = true
	}
}

// pruneLocked ends the records that have expired, and forgets them once the store has.
func (b *board) pruneLocked() {
	now := b.nowLocked()
	for key, e := range b.entries {
		if now < e.view.Expires {
			continue
		}
		b.showLocked(key, e, record{})
		if len(e.changes) == 0 && (e.revision == 0 || now > e.base.Expires.add(closedFor)) {
			delete(b.entries, key)
		}
	}
}
