package outcome

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Read returns the recent failures on all hosts, sorted by process and type. Their times are on the
// caller's clock. The error wraps errors.ErrUnsupported if this program has no fleet data.
func Read(ctx context.Context, s *host.Service) ([]*Failures, error) {
	store, _, err := s.FleetStore()
	if err != nil {
		return nil, err
	}
	reports, err := state.ReadReports[report](ctx, store, topic)
	if err != nil {
		return nil, err
	}
	return mergeReports(reports, time.Now()), nil
}

func mergeReports(reports []state.Report[report], now time.Time) []*Failures {
	type key struct{ process, jobType string }
	merged := map[key]*Failures{}
	for _, stored := range reports {
		writtenAt := now.Add(-stored.Age)
		for _, record := range stored.Value.Types {
			record.shift(writtenAt.Sub(stored.Value.At))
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
