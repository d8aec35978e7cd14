package track

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/state/writer"
	"github.com/goconsumer/consumer/tracking"
)

// storeTimeout bounds one call that no caller is waiting for.
const storeTimeout = 2 * time.Second

// Tracker records jobs in a Store, and reads and controls them. It is safe for
// concurrent use. Any number of trackers may share a store.
type Tracker struct {
	*shared
	host  jobrecord.Host // nil unless WithHost has made the view
	scope string         // the process that ids refer to; "" = any
	// actsForAll marks a view whose scope the request has not named.
	actsForAll bool
}

// shared is what the views of a Tracker have in common.
type shared struct {
	writeErrorReporter //nolint:unused // Another package calls its promoted method.

	store entryStore
	// backend is the store without the indexer, for the records that travel with their jobs.
	backend recordstore.Backend
	tables  tableCheck
	options tracking.Options
	rules   jobrecord.Rules
	worker  string
	indexer *indexer // nil if no field is indexed

	running context.Context // ends at Close
	stop    context.CancelFunc
	loops   sync.WaitGroup
	writer  *writer.Writer
	// bufferStream writes the updates that no caller waits for.
	bufferStream, parkedStream *writer.Stream

	clock   atomic.Int64
	dropped atomic.Int64
	// lookupTime is the duration of the latest lookup that got an answer.
	lookupTime atomic.Int64
	// slowLookups counts the consecutive lookups that were slow.
	slowLookups atomic.Int64
	// wrote reports a write since the last round of maintenance, which clears it.
	wrote atomic.Bool
	// publishing counts the publishes in progress.
	publishing    atomic.Int64
	hasHandledDue atomic.Bool
	checkedAt     atomic.Int64 // Unix milliseconds; see isCheckDue
	lookups       health
	writes        health
	space         space
	// contact follows the rounds of maintenance.
	contact leasetime.Contact

	maintenanceMu sync.Mutex // guards scans, surplus and superseded
	scans         map[retentionScan]scanState
	surplus       map[string]surplusPass
	superseded    map[string]supersededPass

	mu     sync.Mutex // guards the fields below and those of each run
	buffer buffer
	runs   map[*core.Job]*run // the jobs that this OS process holds
	hosted map[string]bool    // the processes that it runs
}

// New starts a tracker. It does not wait for the store. Call Close when done.
func New(store tracking.Store, options tracking.Options) *Tracker {
	// The host name is only a label, so an error does not matter.
	host, _ := os.Hostname()
	t := &Tracker{shared: &shared{
		store: entryStore{store}, backend: store, options: withDefaults(options), worker: fmt.Sprintf("%s:%d", host, os.Getpid()),
		writer: writer.New(), runs: map[*core.Job]*run{},
		lookups: health{operation: "lookup"}, writes: health{operation: "write"}, hosted: map[string]bool{},
	}}
	t.rules = jobrecord.Rules{Default: t.options.Retention, ByState: map[jobrecord.State]time.Duration{}}
	for state, retention := range t.options.StateRetention {
		t.rules.ByState[jobrecord.State(state)] = retention
	}
	t.running, t.stop = context.WithCancel(context.Background())
	t.bufferStream = t.writer.Stream(writer.Policy{Rest: writeDelay, MaxRetry: writeRetryDelay}, t.writeAged)
	t.parkedStream = t.writer.Stream(writer.Policy{Delay: writeRetryDelay}, t.retryParked)
	t.startIndexer()
	t.every(watchInterval, t.watch)
	times := &maintenanceTimes{activeAt: time.Now()}
	t.every(maintenanceInterval, func() { t.maintain(times) })
	return t
}

// Close stops the tracker and writes the buffered updates. Stop workers and publishers first.
func (t *Tracker) Close(ctx context.Context) error {
	t.stop()
	t.loops.Wait()
	_ = t.writer.Close(ctx) // The last writes follow here, because they have an order and their errors go to the caller.
	err := t.flushAtExit(ctx)
	if err == nil && !t.writeParked(ctx) {
		return storeError(errors.New("open transactions have locked some records, so their latest updates are lost"))
	}
	return err
}

// flushAtExit tries longer in a worker. The record of a publish is also written by its job's worker.
func (t *Tracker) flushAtExit(ctx context.Context) error {
	t.mu.Lock()
	isWorker := len(t.hosted) > 0
	t.mu.Unlock()
	if !isWorker {
		return t.Flush(ctx)
	}
	return storehealth.RetryAtExit(ctx, func() error { return t.Flush(ctx) })
}

// In returns a view of t in which a job id refers to the job of one process. Without it, an id
// that several processes use reads as the newest job, and is ErrAmbiguous for Wait and changes.
// Of the subscribers of one event, reads and Wait use the one that it was published to, and Cancel and Remove cover all.
func (t *Tracker) In(process string) *Tracker {
	return &Tracker{shared: t.shared, host: t.host, scope: process}
}

func (t *Tracker) every(interval time.Duration, task func()) {
	t.loops.Go(func() {
		for wait.Sleep(t.running, interval) {
			task()
		}
	})
}

// uniqueNow returns the time in whole microseconds, later at every call. It identifies
// revisions and runs even where the clock is coarse.
func (t *Tracker) uniqueNow() time.Time {
	now := time.Now().UnixMicro()
	for {
		last := t.clock.Load()
		next := max(now, last+1)
		if t.clock.CompareAndSwap(last, next) {
			return time.UnixMicro(next)
		}
	}
}
