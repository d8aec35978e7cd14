package track

import (
	"fmt"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

func notFound(id string) error { return fmt.Errorf("%w: %q", tracking.ErrNotFound, id) }

func wrongState(r *jobrecord.Record) error {
	return fmt.Errorf("%w: job %q is %s", tracking.ErrWrongState, r.ID, tracking.State(r.State).Label())
}

func publishedAgain(id string) error {
	return fmt.Errorf("%w: job %q has just been published again", tracking.ErrWrongState, id)
}

func storeError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("tracking store: %w", err)
}
