package manage

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/tracking"
)

// maxLoggedFilterBytes limits each condition of a filter in the log.
const maxLoggedFilterBytes = 1 << 10

// logAction logs the start of a replay or purge, and returns a function that logs its end.
func (d *DeadLetters) logAction(ctx context.Context, action, to string, filter deadletter.Filter, dryRun bool) (finished func(done, skipped int, err error)) {
	if !d.Log || dryRun {
		return func(int, int, error) {}
	}
	selection := append([]slog.Attr{slog.String("process", d.Process.Name)}, deadFilterAttrs(filter)...)
	if to != "" && to != d.Process.Name {
		selection = append(selection, slog.String("to", to))
	}
	end := logAction(ctx, d.deps.Settings, action, filter.Limit, slog.GroupAttrs("filter", selection...))
	return func(done, skipped int, err error) {
		end(tracking.ActionReport{Done: done, Skipped: skipped, Incomplete: errors.Is(err, deadletter.ErrUnconfirmed)}, err)
	}
}

// deadFilterAttrs lists the conditions of a filter under their names in the REST API.
func deadFilterAttrs(f deadletter.Filter) []slog.Attr {
	var attrs []slog.Attr
	add := func(applies bool, name string, value any) {
		if text, ok := value.(string); ok {
			value = errtext.Cut(audit.Recorded(name, text), maxLoggedFilterBytes)
		}
		if applies {
			attrs = append(attrs, slog.Any(name, value))
		}
	}
	ids, isIDs := f.Where.(deadletter.IDs)
	add(f.IsEmpty(), "all", true)
	add(f.Type != "", "type", f.Type)
	add(f.Reason != "", "reason", f.Reason)
	add(f.Error != "", "error", f.Error)
	add(f.Cause != "", "cause", f.Cause)
	add(f.Fields != "", "where", f.Fields)
	add(f.Text != "", "text", f.Text)
	add(f.ID != "", "id", f.ID)
	add(isIDs, "ids", strings.Join(ids, ","))
	add(f.Refs != "", "refs", f.Refs)
	add(f.Where != nil && !isIDs, "custom", true)
	add(!f.Since.IsZero(), "since", f.Since.UTC().Format(time.RFC3339))
	add(!f.Until.IsZero(), "until", f.Until.UTC().Format(time.RFC3339))
	add(f.IgnoreCase, "ignore_case", true)
	return attrs
}
