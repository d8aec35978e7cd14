package deadops

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
)

// CheckPayload returns an error unless payload is a JSON object or array.
func CheckPayload(payload []byte) error {
	if !utf8.Valid(payload) {
		return errors.New("the payload is not UTF-8")
	}
	var value json.RawMessage
	if err := json.Unmarshal(payload, &value); err != nil {
		return fmt.Errorf("the payload is not valid JSON: %w", err)
	}
	if value[0] != '{' && value[0] != '[' {
		return errors.New("the payload must be a JSON object or array")
	}
	return nil
}

// ReplayEdited is Replay for only the oldest entry that matches f, whose job gets payload byte
// for byte. The error wraps core.ErrTooLarge if the edited job exceeds o.MaxSize.
func ReplayEdited(ctx context.Context, s deadletter.Store, to Target, f deadletter.Filter, payload []byte, o ReplayOptions) (deadletter.Report, error) {
	if err := CheckPayload(payload); err != nil {
		return deadletter.Report{}, err
	}
	r := replay{to: to, filter: f, options: o, direct: true}
	err := r.run(ctx, s, func(ctx context.Context, page deadletter.Page) error {
		entries := page.Entries()
		i := slices.IndexFunc(entries, f.Match)
		if i < 0 {
			r.report.Visited += len(entries)
			return ctx.Err()
		}
		defer r.progress(r.report.Visited + i + 1)
		if err := r.edit(entries[i], bytes.TrimSpace(payload)); err != nil {
			return err
		}
		if o.DryRun {
			r.report.Replayed++
		} else if err := r.replay(ctx, page, entries[i:i+1]); err != nil {
			return err
		}
		return deadletter.ErrEnough
	})
	// The entry also counts as not found if another command has removed it first.
	if err == nil && r.report.Replayed == 0 {
		err = deadletter.ErrNotFound
	}
	return r.report, err
}

type tooLargeError struct{ size, limit int }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the edited job is %d bytes, max_size is %d bytes", e.size, e.limit)
}

func (tooLargeError) Unwrap() error { return core.ErrTooLarge }
