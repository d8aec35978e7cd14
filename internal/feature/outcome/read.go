package outcome

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/state"
)

// Reports is what all programs have reported. Its times are on the reader's clock.
type Reports struct {
	// Types is sorted by process and type.
	Types []*Failures
	// WriteErrors has the oldest first.
	WriteErrors []WriteError
}

// WriteError is a series of failed writes of one program.
type WriteError struct {
	writeerr.Series
	Host Host
}

// Read returns Reports.Types.
func (f *Feature) Read(ctx context.Context) ([]*Failures, error) {
	all, err := f.ReadAll(ctx)
	return all.Types, err
}

// ReadAll returns the reports of all programs, and after an error those of ReadOwn. The error wraps
// errors.ErrUnsupported if this program has no fleet data.
func (f *Feature) ReadAll(ctx context.Context) (Reports, error) {
	all := f.ReadOwn()
	store, _, err := f.Stores.FleetStore()
	if err != nil {
		return all, err
	}
	reports, err := state.ReadReports[report](ctx, store, topic)
	now := time.Now()
	all.Types = mergeReports(reports, now)
	for _, stored := range reports {
		if stored.Value.Owner != f.own.owner {
			all.WriteErrors = append(all.WriteErrors, writeErrorsOf(stored, now)...)
		}
	}
	slices.SortStableFunc(all.WriteErrors, func(a, b WriteError) int { return a.First.Compare(b.First) })
	return all, err
}

// ReadOwn returns the write errors of this program, which need no store.
func (f *Feature) ReadOwn() (own Reports) {
	for _, t := range f.Stores.WriteErrors().Current() {
		own.WriteErrors = append(own.WriteErrors, WriteError{Series: t, Host: f.hostOf()})
	}
	return own
}

// HasUnreportedWriteErrors reports whether this program has write errors that it cannot report to other programs.
func (f *Feature) HasUnreportedWriteErrors() bool {
	return f.own.isRefused.Load() && len(f.Stores.WriteErrors().Current()) > 0
}

// clockOffset returns what turns the times of a report into the reader's.
func clockOffset(stored state.Report[report], now time.Time) time.Duration {
	return now.Add(-stored.Age).Sub(stored.Value.At)
}

func writeErrorsOf(stored state.Report[report], now time.Time) (current []WriteError) {
	offset := clockOffset(stored, now)
	for _, t := range stored.Value.WriteErrors {
		t.First = t.First.Add(offset)
		t.Latest = t.Latest.Add(offset)
		if t.ExpiresAt().After(now) {
			current = append(current, WriteError{Series: t, Host: stored.Value.Host})
		}
	}
	return current
}

func mergeReports(reports []state.Report[report], now time.Time) []*Failures {
	type key struct{ process, jobType string }
	merged := map[key]*Failures{}
	for _, stored := range reports {
		for _, record := range stored.Value.Types {
			record.adopt(stored.Value.Host, clockOffset(stored, now))
			if record.expire(now).IsZero() {
				continue
			}
			id := key{record.Process, record.Type}
			if merged[id] == nil {
				merged[id] = record
			} else {
				merged[id].merge(record)
			}
		}
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b *Failures) int {
		return cmp.Or(cmp.Compare(a.Process, b.Process), cmp.Compare(a.Type, b.Type))
	})
}
