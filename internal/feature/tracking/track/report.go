package track

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/tracking"
)

// SetProgress is Progress for an unfinished job that runs elsewhere, such as behind an
// HTTP handler.
func (t *Tracker) SetProgress(ctx context.Context, id string, done, total int64, data json.RawMessage) error {
	if done < 0 || total < 0 {
		return fmt.Errorf("%w: progress %d of %d is negative", tracking.ErrInvalid, done, total)
	}
	if err := checkValue(&t.options, "progress data", data); err != nil {
		return fmt.Errorf("%w: %w", tracking.ErrInvalid, err)
	}
	return t.reportByID(ctx, id, func(e *jobrecord.Edit) jobrecord.Report {
		e.Reports++
		return jobrecord.Report{Progress: newProgress(done, total, data)}
	})
}

// AddLog is Log for an unfinished job that runs elsewhere.
func (t *Tracker) AddLog(ctx context.Context, id, text string) error {
	return t.reportByID(ctx, id, func(e *jobrecord.Edit) jobrecord.Report {
		return jobrecord.Report{Logs: []jobrecord.LogLine{newLogLine(max(e.Attempt, 1), text)}}
	})
}

// SetResult is consumer.SetResult for an unfinished job that runs elsewhere.
func (t *Tracker) SetResult(ctx context.Context, id string, value json.RawMessage) error {
	if err := checkValue(&t.options, "result", value); err != nil {
		return fmt.Errorf("%w: %w", tracking.ErrInvalid, err)
	}
	return t.reportByID(ctx, id, func(*jobrecord.Edit) jobrecord.Report { return jobrecord.Report{Result: value} })
}

// reportByID also accepts waiting jobs, because a report can overtake the worker's start update.
func (t *Tracker) reportByID(ctx context.Context, id string, build func(*jobrecord.Edit) jobrecord.Report) error {
	_, err := t.change(ctx, id, unfinishedRecord, func(e *jobrecord.Edit, now time.Time) error {
		if e.State.Finished() {
			return wrongState(&e.Record)
		}
		e.AddReport(build(e), now)
		return nil
	})
	return err
}

func checkValue(o *tracking.Options, name string, value json.RawMessage) error {
	switch {
	case len(value) > o.MaxValueSize:
		return fmt.Errorf("%s not stored: it has %d bytes, tracking.max_value_size is %d", name, len(value), o.MaxValueSize)
	case len(value) > 0 && !json.Valid(value):
		return fmt.Errorf("%s not stored: it is not valid JSON", name)
	case !utf8.Valid(value):
		return fmt.Errorf("%s not stored: it is not valid UTF-8", name)
	}
	return nil
}

func newProgress(done, total int64, data json.RawMessage) *jobrecord.Progress {
	p := &jobrecord.Progress{Done: max(done, 0), Total: max(total, 0), Data: bytes.Clone(data)}
	if total > 0 {
		p.Percent = int(min(100*float64(p.Done)/float64(total), 100))
	}
	return p
}

func newLogLine(attempt int, text string) jobrecord.LogLine {
	return jobrecord.LogLine{Time: time.Now().UTC(), Attempt: attempt, Text: strings.Clone(errtext.CutEnd(text, maxTextBytes))}
}
