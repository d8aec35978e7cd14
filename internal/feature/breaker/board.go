package breaker

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// maxEntries bounds the keys that a board remembers. Half of them may merely count failures.
const maxEntries = 100_000

// board has the breakers of one process in one OS process. Jobs use only this copy of the records.
// A change applies to it at once, and the stream in sync.go exchanges changes with the store.
type board struct {
	store  store
	stream *writer.Stream
	log    *slog.Logger
	by     string
	id     string // names this board in leases

	// These belong to the stream.
	usedAt, reloadedAt time.Time

	// These let a job pass without the lock.
	current     atomic.Bool // the stream runs and has tried the store
	used        atomic.Bool // a job has passed since the stream last looked
	restricting atomic.Int64
	counting    atomic.Int64
	probing     atomic.Int64 // len(probes)

	mu       sync.RWMutex
	settings config.CircuitBreaker
	entries  map[string]*entry
	probes   map[*core.Job]*probe
	running  bool          // the stream is running
	loaded   chan struct{} // closed once current is set
	// clockOffset is how far the store's clock is ahead of this host's. Each reply of the store updates it.
	clockOffset time.Duration
	// cursor is the revision of the latest write that the board has seen, and cursorKey is its key.
	// A cursor of 0 makes the next sync read all records.
	cursor    int64
	cursorKey string
}

// entry is one key on a board.
type entry struct {
	// base is the stored record, or the one that this board has decided on while it could not use the store.
	base record
	// revision identifies the stored record. It is 0 if there is none.
	revision int64
	// changes have been applied to view, and are not stored yet.
	changes []change
	// unsaved is set while base is newer than the stored record.
	unsaved bool
	// view is base with the changes applied.
	view record

	// probe is the probe that runs on this board, or nil.
	probe *probe
	// wantAt is when a job last asked to be the probe.
	wantAt time.Time
	// attemptsLeftAt is when a job last returned to the broker whose next failure would not end it.
	attemptsLeftAt instant
	// started counts the jobs that have started in the current recovery.
	started int
	// bulk is the latest bulk call that was counted as a failure.
	bulk int64
}

// change is a step of the state machine. It is applied again if another host was faster.
type change func(record) record

// probe is a job that has passed an open breaker.
type probe struct {
	key    string
	opened instant
	began  time.Time
}

func newBoard(s store, w *writer.Writer, log *slog.Logger, id string, settings config.CircuitBreaker) *board {
	b := &board{
		store: s, log: log, by: settings.By, id: id, settings: settings,
		entries: map[string]*entry{}, probes: map[*core.Job]*probe{},
	}
	b.stream = w.Stream(writer.Policy{Rest: syncInterval}, b.round)
	return b
}

func (b *board) configure(settings config.CircuitBreaker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settings = settings
}

func (b *board) instantOf(t time.Time) instant { return instant(t.Add(b.clockOffset).UnixMilli()) }

func (b *board) nowLocked() instant { return b.instantOf(time.Now()) }

// viewLocked returns the record of a key as it is now.
func (b *board) viewLocked(key string) record {
	e := b.entries[key]
	if e == nil {
		return record{}
	}
	return e.view.at(b.nowLocked())
}

// applyLocked makes a change here, and queues it for the store unless it has no effect.
func (b *board) applyLocked(key string, step func(r record, now instant) record) {
	now := b.nowLocked()
	c := func(r record) record { return step(r.at(now), now) }
	before := b.viewLocked(key)
	after := c(before)
	if sameRecord(before, after) {
		return
	}
	e := b.entries[key]
	if e == nil {
		if len(b.entries) >= maxEntries || (!after.restricts() && b.counting.Load() >= maxEntries/2) {
			return
		}
		e = &entry{}
		b.entries[key] = e
	}
	e.changes = append(e.changes, c)
	b.showLocked(key, e, after)
	b.startLocked()
	if after.State == Open || before.State == Open {
		b.stream.Hurry()
	}
}

// showLocked sets the view of an entry, and logs a change of its state.
func (b *board) showLocked(key string, e *entry, view record) {
	old := e.view
	e.view = view
	b.restricting.Add(difference(view.restricts(), old.restricts()))
	b.counting.Add(difference(view.counts(), old.counts()))
	if view.Since != old.Since {
		e.started = 0
	}
	switch {
	case view.State == Open && old.State != Open:
		b.log.Warn("breaker.opened", "key", key, "cause", string(view.Cause), "detail", view.Detail, "jobId", view.JobID)
	case view.State != Open && old.State == Open:
		b.log.Info("breaker.closed", "key", key)
	}
}

func difference(a, b bool) int64 {
	switch {
	case a && !b:
		return 1
	case b && !a:
		return -1
	}
	return 0
}
