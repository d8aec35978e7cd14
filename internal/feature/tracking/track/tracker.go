package track

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// storeTimeout bounds one call that no caller is waiting for.
const storeTimeout = 2 * time.Second

// Tracker holds the four parts of tracking on one store. They are safe for concurrent use, and any number of trackers
// may share a store.
type Tracker struct {
	Recorder  *Recorder
	Queries   *Queries
	Actions   *Actions
	Retention *Retention

	// Reporter lets a host report refused writes and slow lookups.
	*writeerr.Reporter

	store      entryStore
	health     *health
	background *background

	markDrained, markClosed context.CancelFunc
}

// New returns a tracker without contacting the store. host may be nil.
func New(backend tracking.Store, options tracking.Options, host jobrecord.Host) *Tracker {
	options = withDefaults(options)
	rules := rulesOf(options)
	if host == nil {
		host = noHost{}
	}
	store := entryStore{backend}
	indexer := newIndexer(backend, options)
	if indexer != nil {
		store = indexer.store
	}
	background := newBackground()
	health := newHealth(store, options.Logger)
	space := &space{store: store, rules: rules, log: options.Logger}
	buffer := newBuffer(store, rules, health, space, background)
	hostname, _ := os.Hostname() // It is only a label.

	recorder := &Recorder{
		store: store, options: options, rules: rules, host: host, health: health, space: space, buffer: buffer, background: background,
		worker: fmt.Sprintf("%s:%d", hostname, os.Getpid()), mu: &buffer.mu, runs: map[*core.Job]*run{}, hosted: map[string]bool{},
	}
	retention := &Retention{
		store: store, options: options, rules: rules, health: health, space: space, recorder: recorder,
		activeAt: time.Now(), surplus: map[string]surplusPass{}, superseded: map[string]supersededPass{},
	}
	closed, markClosed := context.WithCancel(context.Background())
	drained, markDrained := context.WithCancel(closed)
	queries := &Queries{
		store: store, options: options, host: host, health: health, recorder: recorder, indexer: indexer,
		longWaits: &longWaits{store: store, closed: closed}, drained: drained, closed: closed,
	}
	actions := &Actions{store: store, options: options, rules: rules, host: host, recorder: recorder}

	background.addFollowUp(watchInterval, recorder.watch)
	background.addLoop(maintenanceInterval, retention.maintain)
	if indexer != nil {
		background.addLoop(indexInterval, indexer.maintain)
	}
	return &Tracker{
		Recorder: recorder, Queries: queries, Actions: actions, Retention: retention,
		Reporter: &health.Reporter, store: store, health: health, background: background, markDrained: markDrained, markClosed: markClosed,
	}
}

// In returns a view of t in which a job id refers to the job of one process. Without it, an id
// that several processes use reads as the newest job, and is ErrAmbiguous for Wait and changes.
// Of the subscribers of one event, reads and Wait use the one that it was published to, and Cancel covers all.
func (t *Tracker) In(process string) *Tracker {
	scoped := *t
	scoped.Queries = t.Queries.In(process)
	scoped.Actions = t.Actions.In(process)
	return &scoped
}

// KeepRunning keeps the loops of maintenance going from the tracker's next use until release is called. Otherwise they
// end soon after its last publish or job, and start again with the next.
func (t *Tracker) KeepRunning() (release func()) {
	t.background.holders.Add(1)
	return sync.OnceFunc(func() { t.background.holders.Add(-1) })
}

// Drain ends the background work and writes the buffered updates. Stop workers first. The tracker then has no goroutine
// or timer. It can still be used, and drained again. The first call also ends the subscriptions.
func (t *Tracker) Drain(ctx context.Context) error {
	t.markDrained()
	t.background.stop(ctx)
	defer t.background.resume()
	t.health.isDraining.Store(true)
	defer t.health.isDraining.Store(false)
	err := t.Recorder.flushAtExit(ctx)
	if err == nil && !t.Recorder.buffer.writeParked(ctx) {
		return storeError(errors.New("open transactions have locked some records, so their latest updates are lost"))
	}
	return err
}

// Close ends the subscriptions and the calls of Wait. Call it after the last Drain, and before the store is closed.
func (t *Tracker) Close() { t.markClosed() }

// Healthy reports whether the latest write and marker lookup succeeded.
func (t *Tracker) Healthy() bool { return t.health.isUp() }

// Dropped is the number of updates that did not fit into the write buffer or a full store.
func (t *Tracker) Dropped() int64 { return t.health.dropped.Load() }

// Check tests the connection to the store and its permissions. It changes no data.
func (t *Tracker) Check(ctx context.Context) error { return storeError(t.store.Check(ctx)) }

// StoreName returns the kind of the store and its prefix. Unlike its address, that is the same for all programs that share it.
func (t *Tracker) StoreName() string { return t.store.Name() }

// Uses reports whether store has the tracker's records: the same server, database, and schema or prefix.
// A host asks this about a store from Go code.
func (t *Tracker) Uses(store tracking.Store) bool {
	location := t.store.Location()
	return location != "" && location == store.Location()
}

// noHost is the host of a tracker that knows no config and no broker.
type noHost struct{}

func (noHost) Locate(string) jobrecord.Place                      { return jobrecord.Place{} }
func (noHost) WantsNotices(string) bool                           { return false }
func (noHost) Release(context.Context, []*jobrecord.Cancellation) {}

func (noHost) HeldIDs(context.Context, string) (map[string]bool, error) {
	return nil, errors.ErrUnsupported
}
