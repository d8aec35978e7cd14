package outcome

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/trouble"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Reports is what all programs have reported. Its times are on the reader's clock.
type Reports struct {
	// Types is sorted by process and type.
	Types []*Failures
	// Troubles has the oldest first.
	Troubles []Trouble
}

// Trouble is a series of failed writes of one program.
type Trouble struct {
	trouble.Trouble
	Host Host
}

// Read returns Reports.Types.
func Read(ctx context.Context, s *host.Service) ([]*Failures, error) {
	all, err := ReadAll(ctx, s)
	return all.Types, err
}

// ReadAll returns the reports of all programs, and after an error those of ReadOwn. The error wraps
// errors.ErrUnsupported if this program has no fleet data.
func ReadAll(ctx context.Context, s *host.Service) (Reports, error) {
	all := ReadOwn(s)
	store, _, err := s.FleetStore()
	if err != nil {
		return all, err
	}
	reports, err := state.ReadReports[report](ctx, store, topic)
	now := time.Now()
	all.Types = mergeReports(reports, now)
	own, isReporting := host.Lookup[*reporter](s)
	for _, stored := range reports {
		if !isReporting || stored.Value.Owner != own.owner {
			all.Troubles = append(all.Troubles, troublesOf(stored, now)...)
		}
	}
	slices.SortStableFunc(all.Troubles, func(a, b Trouble) int { return a.First.Compare(b.First) })
	return all, err
}

// ReadOwn returns the troubles of this program, which need no store.
func ReadOwn(s *host.Service) (own Reports) {
	for _, t := range s.Troubles().Current() {
		own.Troubles = append(own.Troubles, Trouble{t, hostOf(s)})
	}
	return own
}

// HasUnreportedTroubles reports whether this program has troubles of which it cannot tell the others.
func HasUnreportedTroubles(s *host.Service) bool {
	own, isReporting := host.Lookup[*reporter](s)
	return isReporting && own.isRefused.Load() && len(s.Troubles().Current()) > 0
}

// clockOffset returns what turns the times of a report into the reader's.
func clockOffset(stored state.Report[report], now time.Time) time.Duration {
	return now.Add(-stored.Age).Sub(stored.Value.At)
}

func troublesOf(stored state.Report[report], now time.Time) (current []Trouble) {
	offset := clockOffset(stored, now)
	for _, t := range stored.Value.Troubles {
		t.First = t.First.Add(offset)
		t.Latest = t.Latest.Add(offset)
		if t.Until().After(now) {
			current = append(current, Trouble{t, stored.Value.Host})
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
