package workflow

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/state/writer"
)

// closeWait is how long finish waits for publishes. Other hosts repeat the rest.
const closeWait = time.Second

// driver records events and carries out their effects: it publishes the steps that the store releases.
type driver struct {
	*source
	runs *runs
	// confirmed has the published steps that the store has not been told of.
	confirmed    *writer.Queue[publishedSteps]
	early        earlyAdmissions
	earlyReports *writer.Stream
	background   sync.WaitGroup

	mu     sync.Mutex
	closed bool
	// failedAt has the time of the latest failed publish of each process. A successful publish removes it.
	failedAt map[string]time.Time
	// dead caches the latest search of each process's dead letters.
	dead          map[string]deadSteps
	evictLoggedAt time.Time
}

func newDriver(s *source, admitted *runs) *driver {
	d := &driver{source: s, runs: admitted, failedAt: map[string]time.Time{}, dead: map[string]deadSteps{}}
	writes := s.Stores.Writer()
	d.confirmed = writer.NewQueue(writes, writer.Policy{Delay: confirmDelay}, writer.Bounds{Pending: maxUnconfirmed, Batch: maxUnconfirmed}, d.confirmAll)
	d.earlyReports = writes.Stream(writer.Policy{Delay: earlyWait}, d.reportEarly)
	return d
}

// spawn runs f in the background. During finish it reports false instead.
func (d *driver) spawn(f func()) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.background.Go(f)
	}
	return !d.closed
}

func (d *driver) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	defer d.work.EndWith(ctx)()
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.background.Wait()
	d.work.Renew()
	d.mu.Lock()
	d.closed = false
	d.mu.Unlock()
	return nil
}
