// Package limits lists the concurrency and rate limits of processes, and changes those of single keys.
package limits

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/host"
)

// Set replaces the value of a key.
func Set(ctx context.Context, deps *Deps, process, key string, v keylimit.Value) error {
	p, err := Process(ctx, deps, process)
	if err != nil {
		return err
	}
	return deps.KeyLimits.Set(ctx, p, key, v)
}

// Amend is Set that keeps the key's other limit, if the process still has that.
func Amend(ctx context.Context, deps *Deps, process, key string, v keylimit.Value) error {
	p, err := Process(ctx, deps, process)
	if err != nil {
		return err
	}
	values, err := deps.KeyLimits.Read(ctx, process)
	if err != nil {
		return err
	}
	if v.Concurrency == 0 && p.ConcurrencyLimit.By != "" {
		v.Concurrency = values[key].Concurrency
	}
	if v.Rate == 0 && p.RateLimit.By != "" {
		v.Rate = values[key].Rate
		v.Per = values[key].Per
	}
	return deps.KeyLimits.Set(ctx, p, key, v)
}

// Reset returns a key to the limits of its process.
func Reset(ctx context.Context, deps *Deps, process, key string) error {
	_, err := Process(ctx, deps, process)
	if err != nil {
		return err
	}
	return deps.KeyLimits.Reset(ctx, process, key)
}

// Process returns the settings of a process. A client without a config file need not repeat the limits of its workers,
// so it takes them from their manifest.
func Process(ctx context.Context, deps *Deps, name string) (*config.Process, error) {
	if name == "" {
		return nil, host.Errorf(host.ErrInvalid, "the queue name is empty")
	}
	p, err := deps.Process(name)
	if err != nil {
		return nil, err
	}
	hasLimit := p.ConcurrencyLimit.Limit > 0 || p.RateLimit.Limit > 0
	if hasLimit || deps.Config().Path != "" || !deps.Stores.InFleet() {
		return p, nil
	}
	stored, err := deps.Manifests.Process(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case stored != nil:
		merged := *p
		merged.ConcurrencyLimit = stored.ConcurrencyLimit
		merged.RateLimit = stored.RateLimit
		return &merged, nil
	case deps.Config().Process(name) != nil:
		return p, nil
	}
	return nil, host.Errorf(errors.ErrUnsupported, "no worker from consumer.NewWorker has stored the settings of queue %s: "+
		"check the name and start the worker, or give this client the queue's limits with consumer.WithQueue", name)
}
