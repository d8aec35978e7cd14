package deadletter

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
)

// Errors of ReplayEdited. After either of them nothing was published.
var (
	// ErrNotFound means that no entry matches.
	ErrNotFound = errors.New("dead letter not found")
	// ErrUnreadable means that the entry has no job whose payload could be replaced.
	ErrUnreadable = errors.New("dead letter cannot be edited")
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
func ReplayEdited(ctx context.Context, s Store, to Target, f Filter, payload []byte, o ReplayOptions) (Report, error) {
	if err := CheckPayload(payload); err != nil {
		return Report{}, err
	}
	r := replay{to: to, filter: f, options: o, direct: true}
	err := r.run(ctx, s, func(ctx context.Context, page Page) error {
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
		return ErrEnough
	})
	// The entry also counts as not found if another command has removed it first.
	if err == nil && r.report.Replayed == 0 {
		err = ErrNotFound
	}
	return r.report, err
}

// edit replaces the payload of e's job. The stored entry does not change.
func (r *replay) edit(e *Entry, payload []byte) error {
	if e.Err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadable, e.Err)
	}
	if e.Record.Job.Type == core.TypeUndecoded {
		return fmt.Errorf("%w: its message was not decoded, so it has no type and no payload", ErrUnreadable)
	}
	if r.isRefused(e) {
		return r.report.Refusal
	}
	edited := *e.Record.Job
	edited.Payload = payload
	revived, err := r.options.Revive(&edited, time.Now())
	if err != nil {
		return err
	}
	if size, limit := core.Size(revived.As(r.options.Format).Append(nil)), r.options.MaxSize; limit > 0 && size > limit {
		return tooLargeError{size, limit}
	}
	e.Record.Job = &edited
	return nil
}

type tooLargeError struct{ size, limit int }

func (e tooLargeError) Error() string {
	return fmt.Sprintf("the edited job is %d bytes, max_size is %d bytes", e.size, e.limit)
}

func (tooLargeError) Unwrap() error { return core.ErrTooLarge }
