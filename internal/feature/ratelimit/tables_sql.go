package ratelimit

import (
	"context"
	_ "embed"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

//go:embed sql/take_all.sql
var takeAll string

// takeAvailable serves the requests whose buckets have all the tokens that they ask for, and returns the others.
// On PostgreSQL that is one round trip, so a key that all hosts share is never locked while one of them thinks.
func (s tables) takeAvailable(ctx context.Context, requests []*request) (others []*request, err error) {
	if !s.HasSQL() || requests[0].perWindow > 0 {
		return requests, nil
	}
	byKey := make(map[string]*request, len(requests))
	for _, r := range requests {
		key := pgsql.Text(r.key)
		burst := int(r.tolerance/r.interval) + 1
		if r.op != opTake || len(r.jobs) > burst || byKey[key] != nil {
			return requests, nil
		}
		byKey[key] = r
	}
	keys := slices.Sorted(maps.Keys(byKey))
	var tokens, intervals, tolerances []float64
	for _, key := range keys {
		r := byKey[key]
		tokens = append(tokens, float64(len(r.jobs)))
		intervals = append(intervals, inMicros(r.interval))
		tolerances = append(tolerances, inMicros(r.tolerance))
	}
	served, err := state.Query(ctx, s.Store, func(tx *table.Tx) map[*request]request {
		served := map[*request]request{}
		take := pgsql.Exec(takeAll, keys, tokens, intervals, tolerances)
		take.Each = func(row pgsql.Row) error {
			var b bucket
			var now float64
			err := row.Scan(&b.Key, &b.NextStart, &now)
			if err == nil {
				r := byKey[b.Key]
				served[r] = b.reply(*r, len(r.jobs), max(b.NextStart-inMicros(r.tolerance), now)-now)
			}
			return err
		}
		tx.CommitAsync()
		tx.Queue(take)
		return served
	})
	if err != nil {
		return nil, err
	}
	for _, r := range requests {
		reply, isServed := served[r]
		if isServed {
			*r = reply
		} else {
			others = append(others, r)
		}
	}
	return others, nil
}
