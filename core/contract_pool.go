package core

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Pool is a handler backed by a fixed number of long-lived workers, such as child
// processes. An engine fetches nothing and is not ready while one of its pools is
// unavailable. A pool may serve several engines.
type Pool interface {
	// Handle runs one job; see [Handler].
	Handle(ctx context.Context, job *Job) error
	// Size is the number of jobs that the pool can run at once. An engine whose
	// handlers are all pools lowers its concurrency to their total size.
	Size() int
	// Attach is called by each engine before it fetches, and detach after it has
	// stopped. In between the pool calls report, from one goroutine at a time, with
	// nil when it can run jobs and otherwise with the reason why it cannot.
	Attach(report func(error)) (detach func())
}

// HandlePool is [Registry.Handle] for a [Pool].
func (r *Registry) HandlePool(pattern string, pool Pool, mw ...Middleware) error {
	if pool == nil {
		return r.Handle(pattern, nil)
	}
	if err := r.Handle(pattern, pool.Handle, mw...); err != nil {
		return err
	}
	r.addPool(pattern, pool)
	return nil
}

// bulkPool is a Pool whose workers take several jobs in one call. Its Size counts calls.
type bulkPool interface {
	Pool
	// HandleBulk runs one call; see [HandleBulk].
	HandleBulk(ctx context.Context, jobs []BulkJob[[]byte]) error
}

// HandleBulkPool is [HandleBulk] for a [Pool] that also has the method HandleBulk.
func (r *Registry) HandleBulkPool(pattern string, options BulkOptions, pool bulkPool, mw ...Middleware) error {
	if pool == nil {
		return r.Handle(pattern, nil)
	}
	if err := HandleBulk(r, pattern, options, pool.HandleBulk, mw...); err != nil {
		return err
	}
	r.addPool(pattern, struct{ Pool }{pool}) // hides Reserver, which would take a worker for each job of a call
	return nil
}

func (r *Registry) addPool(pattern string, pool Pool) {
	pools := map[string]Pool{pattern: pool} // a copy, because clones and views share the map
	maps.Copy(pools, r.pools)
	r.pools = pools
}

// limitConcurrency lowers concurrency to the number of jobs that the handlers can run.
func (v *RegistryView) limitConcurrency(concurrency int) int {
	total := 0
	for _, pattern := range v.types {
		pool := v.pools[pattern]
		if pool == nil {
			return concurrency
		}
		total += pool.Size()
	}
	if total == 0 {
		return concurrency
	}
	return min(concurrency, total)
}

var errPoolStarting = errors.New("starting")

// attachPools attaches the pools among the handlers. newReport returns the function that receives
// the state of one more pool.
func (v *RegistryView) attachPools(newReport func() func(error)) (detach func()) {
	var detachers []func()
	for _, pattern := range v.types {
		pool := v.pools[pattern]
		if pool == nil {
			continue
		}
		report := newReport()
		reportWithPattern := func(err error) {
			if err != nil {
				err = fmt.Errorf("handler for %s: %w", pattern, err)
			}
			report(err)
		}
		reportWithPattern(errPoolStarting)
		detachers = append(detachers, pool.Attach(reportWithPattern))
	}
	return func() {
		for _, detach := range slices.Backward(detachers) {
			detach()
		}
	}
}
