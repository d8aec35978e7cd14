package tracking

import (
	"context"
	"errors"
	"time"

	"github.com/goconsumer/consumer/core"
)

const (
	confirmTimeout = 2 * time.Second
	// replacedDelay is how long a job waits for the end of its Republish.
	replacedDelay = time.Second
)

var errBeingReplaced = errors.New("the job is being republished")

// ConfirmRun keeps core.FinishInTx from committing a job that another publish replaces.
//
// The start of a run is buffered, so Republish can take a running job for a waiting one, and both
// publishes would commit. ConfirmRun writes the start and then reads the record. Either Republish comes
// later and refuses an active job, or the record shows its lock or its cancellation. While the store is
// down, the job may finish.
func (r *run) ConfirmRun(ctx context.Context) error {
	t := r.tracker
	if !t.Healthy() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if t.Flush(ctx) != nil {
		return nil
	}
	n, err := t.store.read(ctx, r.job.ID)
	if err != nil {
		return nil
	}
	stored := n.marker()
	cancelled, _ := stored.cancels(&r.subject)
	if cancelled {
		t.applyMarkers(map[string]*marker{r.job.ID: stored}, []*run{r})
		return core.ErrCancelled
	}
	for _, e := range n.records {
		if e.checkUnlocked(time.Now()) != nil {
			return core.Postpone(replacedDelay, errBeingReplaced)
		}
	}
	return nil
}
