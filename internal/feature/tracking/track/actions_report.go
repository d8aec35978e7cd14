package track

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// SetProgress is Progress for an unfinished job that runs elsewhere, such as behind an
// HTTP handler.
func (a *Actions) SetProgress(ctx context.Context, id string, done, total int64, data json.RawMessage) error {
	if done < 0 || total < 0 {
		return fmt.Errorf("%w: progress %d of %d is negative", tracking.ErrInvalid, done, total)
	}
	if err := checkValue(&a.options, "progress data", data); err != nil {
		return fmt.Errorf("%w: %w", tracking.ErrInvalid, err)
	}
	return a.reportByID(ctx, id, func(e *jobrecord.Edit) jobrecord.Report {
		e.Reports++
		return jobrecord.Report{Progress: newProgress(done, total, data)}
	})
}

// AddLog is Log for an unfinished job that runs elsewhere.
func (a *Actions) AddLog(ctx context.Context, id, text string) error {
	return a.reportByID(ctx, id, func(e *jobrecord.Edit) jobrecord.Report {
		return jobrecord.Report{Logs: []jobrecord.LogLine{newLogLine(max(e.Attempt, 1), text)}}
	})
}

// SetResult is consumer.SetResult for an unfinished job that runs elsewhere.
func (a *Actions) SetResult(ctx context.Context, id string, value json.RawMessage) error {
	if err := checkValue(&a.options, "result", value); err != nil {
		return fmt.Errorf("%w: %w", tracking.ErrInvalid, err)
	}
	return a.reportByID(ctx, id, func(*jobrecord.Edit) jobrecord.Report { return jobrecord.Report{Result: value} })
}

// reportByID also accepts waiting jobs, because a report can overtake the worker's start update.
func (a *Actions) reportByID(ctx context.Context, id string, build func(*jobrecord.Edit) jobrecord.Report) error {
	_, err := a.change(ctx, id, unfinishedRecord, func(e *jobrecord.Edit, now time.Time) error {
		if e.State.Finished() {
			return wrongState(&e.Record)
		}
		e.AddReport(build(e), now)
		return nil
	})
	return err
}
