package unique

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/state"
)

// droppedMargin is how much longer than the key of a dropped job its id leads to the first job.
const droppedMargin = 24 * time.Hour

// Dropped is a job whose publisher has got its id, and that has then turned out to be a duplicate.
type Dropped struct {
	core.Outgoing
	FirstID string
}

func droppedKey(jobID string) string { return state.Key("duplicate", "", jobID) }

// NoteDropped makes the id of each job lead to the first job. Call it before the jobs are deleted.
func (f *Feature) NoteDropped(ctx context.Context, p *config.Process, jobs []Dropped) error {
	if len(jobs) == 0 {
		return nil
	}
	shared, err := f.Stores.State()
	if err != nil {
		return err
	}
	claims := make([]state.Claim, len(jobs))
	for i, job := range jobs {
		lifetime := expiryOf(job.Job, p.UniqueWindow, job.Delay)
		claims[i] = state.Claim{Key: droppedKey(job.Job.ID), JobID: job.FirstID, TTL: max(lifetime, lifetime+droppedMargin)} // The sum can overflow.
	}
	return shared.Finish(ctx, claims...)
}

// FirstOf returns the id of the job in whose favour another one was dropped, or "".
func (f *Feature) FirstOf(ctx context.Context, jobID string) (string, error) {
	if f.Config().State == nil {
		return "", nil
	}
	shared, err := f.Stores.State()
	if err != nil {
		return "", err
	}
	return shared.DoneBy(ctx, droppedKey(jobID))
}
