package manage

import (
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// ParseTime reads a bound of a time filter: an age such as 1h or 7d, a date, a date with a
// time, or Unix seconds. A time without a zone is UTC, as in listings. "" is the zero time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return time.Time{}, nil
	}
	if at, ok := units.ParseTime(text, now); ok {
		return at, nil
	}
	return time.Time{}, host.Errorf(host.ErrInvalid, "%q is not a time: write an age like 1h or 7d, a date like 2026-07-12, or an RFC 3339 time like 2026-07-12T15:30:00Z", text)
}

// StateLabels returns the words for states that people read and type.
func StateLabels(states []tracking.State) []string {
	return slicex.Map(states, func(state tracking.State) string { return state.Label() })
}

// CheckDeadFilter rejects a filter that is most likely a mistake.
func CheckDeadFilter(f deadletter.Filter) error {
	if err := f.Check(); err != nil {
		return host.Errorf(host.ErrInvalid, "%w", err)
	}
	ids, _ := f.Where.(deadletter.IDs)
	switch {
	case len(ids) > track.MaxSelectedIDs:
		return host.Errorf(host.ErrInvalid, "%d ids are more than %d", len(ids), track.MaxSelectedIDs)
	case f.Cause != "" && !errtext.IsCauseID(f.Cause):
		return host.Errorf(host.ErrInvalid, "cause %q is not the id of a group of failures, which has 12 hexadecimal digits", f.Cause)
	case f.Limit < 0:
		return host.Errorf(host.ErrInvalid, "limit %d is negative", f.Limit)
	}
	return CheckReason(f.Reason)
}

// CheckReason rejects a misspelled dead-letter reason. Other unknown reasons pass, because
// brokers and other tools write their own.
func CheckReason(reason string) error {
	known := []string{
		jobrun.ReasonFailed, jobrun.ReasonExhausted, jobrun.ReasonUnregistered, jobrun.ReasonMalformed, jobrun.ReasonCrashed, jobrun.ReasonTooLarge,
		"delivery_limit", "maxlen", "expired", "rejected",
	}
	if near, ok := nearest.Of(strings.ToLower(reason), known); ok && reason != "" && !slices.Contains(known, reason) {
		return host.Errorf(host.ErrInvalid, "unknown reason %q; did you mean %q?", reason, near)
	}
	return nil
}
