package workflow

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// readSeparateChoices is for duplicates whose idempotency key has no note. Releases before 1.0 stored a choice
// as a done key of its own, with the names in place of a job id.
func (r *Reader) readSeparateChoices(ctx context.Context, duplicates []*Run) error {
	var runs []*Run
	var claims []state.Claim
	for _, run := range duplicates {
		if run.doneChoice == "" {
			runs = append(runs, run)
			claims = append(claims, state.Claim{Key: state.Key("skips", run.doneBy, run.job.Meta.Text("idempotencyKey")), Owner: run.owner})
		}
	}
	if len(runs) == 0 {
		return nil
	}
	shared, err := r.Stores.State()
	if err != nil {
		return err
	}
	// A key is read by asking for it. The lease of one that does not exist ends at once.
	choices, err := shared.Acquire(ctx, time.Millisecond, claims...)
	for i, choice := range choices {
		runs[i].doneChoice = choice.JobID
	}
	return err
}
