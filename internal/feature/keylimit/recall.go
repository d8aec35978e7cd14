package keylimit

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// spreadTime lets all hosts read a new value. One that has the old value would postpone the recalled jobs as far as before.
	spreadTime = 2 * readRest
	// retryPause follows an error, and is also the length of a host's turn.
	retryPause = 5 * time.Second
)

// recaller brings back the postponed jobs of one process whose keys have got a higher limit.
type recaller struct {
	*Feature
	owner string
	// The jobs have been recalled for the changes up to done. Those up to next were read at readAt.
	done, next *Values
	readAt     time.Time
}

// recallAfterRaises makes no call until something has changed.
func (f *Feature) recallAfterRaises(ctx context.Context) error {
	recallers := map[string]*recaller{}
	f.Stores.Poll(ctx, 0, f.woken, func() time.Duration {
		pause := host.UntilWoken
		for _, running := range f.Runner.Host().Manager().Status() {
			p := f.Config().Process(running.Name)
			if p == nil || f.SourceOf(p) == nil {
				continue
			}
			if recallers[p.Name] == nil {
				recallers[p.Name] = &recaller{Feature: f, owner: state.NewOwner()}
			}
			pause = min(pause, recallers[p.Name].step(ctx, p))
		}
		return pause
	})
	return nil
}

// step returns the time until it has more to do.
func (r *recaller) step(ctx context.Context, p *config.Process) time.Duration {
	if r.next != r.done {
		left := spreadTime - time.Since(r.readAt)
		if left > 0 {
			return left
		}
		err := r.recall(ctx, p)
		if err != nil {
			if ctx.Err() == nil {
				r.Logger().Warn("limit.not_recalled", "process", p.Name, "error", host.Masked(err))
			}
			r.readAt = time.Now().Add(retryPause - spreadTime)
			return retryPause
		}
		r.done = r.next
	}
	source := r.SourceOf(p)
	if source.readIfStale(ctx) != nil { // The store logs its outage.
		return retryPause
	}
	r.next = source.Known()
	r.readAt = time.Now()
	r.done = cmp.Or(r.done, r.next)
	if r.next != r.done {
		return spreadTime
	}
	return host.UntilWoken
}

func (r *recaller) recall(ctx context.Context, p *config.Process) error {
	concurrency, rate := raised(p, *r.done, *r.next)
	if len(concurrency)+len(rate) == 0 {
		return nil
	}
	store, err := r.Stores.State()
	if err != nil {
		return err
	}
	// Hosts that have seen the same change compete for the same turn.
	change := state.Hash(fmt.Sprint(p.Name, concurrency, rate))
	if !store.TakeTurn(ctx, "recall:"+change, r.owner, retryPause) {
		return nil
	}
	return r.Waiting.Recall(ctx, p, func(job *core.Job) (key string, isRaised bool) {
		key = job.KeyBy(p.ConcurrencyLimit.By)
		_, isRaised = concurrency[key]
		if !isRaised {
			key = job.KeyBy(p.RateLimit.By)
			_, isRaised = rate[key]
		}
		return key, isRaised
	})
}

// raised returns the keys whose limit has risen, with their new values.
func raised(p *config.Process, before, after Values) (concurrency, rate Values) {
	permits := func(v Value) int { return cmp.Or(v.Concurrency, p.ConcurrencyLimit.Limit) }
	interval := func(v Value) time.Duration { return v.ApplyToRate(p.RateLimit).Interval() }
	concurrency, rate = Values{}, Values{}
	for _, key := range before.Changed(after) {
		if p.ConcurrencyLimit.By != "" && permits(after[key]) > permits(before[key]) {
			concurrency[key] = after[key]
		}
		if p.RateLimit.By != "" && interval(after[key]) < interval(before[key]) {
			rate[key] = after[key]
		}
	}
	return concurrency, rate
}
