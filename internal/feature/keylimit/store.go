package keylimit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	featureName = "limits for single keys"
	// maxKeyBytes bounds the memory of the hosts, which keep the keys.
	maxKeyBytes    = 1024
	maxConcurrency = 1_000_000
	// forever is the lifetime of a value's report.
	forever = 200 * 365 * 24 * time.Hour
	// readTime is added to the usual time limit of a call, because one call reads all values of a process.
	readTime = 8 * time.Second
)

func topicOf(process string) state.Topic { return state.Topic{Kind: "key_limits", Name: process} }

// record is the stored form of a value. Its key is no string, because JSON would replace invalid UTF-8.
type record struct {
	Key   []byte `json:"key"`
	Value Value  `json:"value"`
}

// Read returns the stored values of a process.
func (f *Feature) Read(ctx context.Context, process string) (Values, error) {
	if f.isOff() {
		return nil, nil
	}
	store, err := f.Stores.HostsState(featureName)
	if err != nil {
		return nil, err
	}
	return read(ctx, store, process)
}

func read(ctx context.Context, store *state.Store, process string) (Values, error) {
	reports, err := state.ReadReports[record](state.WithExtraTime(ctx, readTime), store, topicOf(process))
	values := make(Values, len(reports))
	for _, r := range reports {
		values[string(r.Value.Key)] = r.Value.Value
	}
	return values, err
}

// write deletes the key's value if v is zero.
func write(ctx context.Context, store *state.Store, process, key string, v Value) error {
	lifetime := forever
	if v == (Value{}) {
		lifetime = 0
	}
	return store.WriteReport(ctx, topicOf(process), state.Hash(key), lifetime, record{Key: []byte(key), Value: v})
}

// Set replaces the value of a key. A Rate without a Per gets the period of the process.
func (f *Feature) Set(ctx context.Context, p *config.Process, key string, v Value) error {
	if v.Rate > 0 && v.Per == 0 {
		v.Per = p.RateLimit.Per
	}
	err := check(p, v)
	if err != nil {
		return err
	}
	return f.change(ctx, p.Name, key, v)
}

// Reset returns a key to the limits of its process, which need not have any.
func (f *Feature) Reset(ctx context.Context, process, key string) error {
	return f.change(ctx, process, key, Value{})
}

func check(p *config.Process, v Value) error {
	const needsBy = "process %s has no %s limit for each key: give it a %s with by (in Go, %s with By)"
	switch {
	case v.Concurrency < 0 || v.Concurrency > maxConcurrency:
		return host.Errorf(host.ErrInvalid, "the concurrency of a key must be between 1 and %d, not %d", maxConcurrency, v.Concurrency)
	case v.Rate < 0:
		return host.Errorf(host.ErrInvalid, "the rate of a key must be at least 1, not %d", v.Rate)
	case v.Rate == 0 && v.Per != 0:
		return host.Errorf(host.ErrInvalid, "a period needs a rate")
	case v == Value{}:
		return host.Errorf(host.ErrInvalid, "the key needs a concurrency or a rate of at least 1; reset it to return to the defaults")
	case v.Concurrency > 0 && p.ConcurrencyLimit.By == "":
		return host.Errorf(errors.ErrUnsupported, needsBy, p.Name, "concurrency", "concurrency_limit", "QueueConfig.ConcurrencyLimit")
	case v.Rate > 0 && p.RateLimit.By == "":
		return host.Errorf(errors.ErrUnsupported, needsBy, p.Name, "rate", "rate_limit", "QueueConfig.RateLimit")
	}
	err := v.ApplyToRate(p.RateLimit).Check()
	if err != nil {
		return host.Errorf(host.ErrInvalid, "the rate of a key %s", err)
	}
	return nil
}

func (f *Feature) change(ctx context.Context, process, key string, v Value) error {
	if key == "" || len(key) > maxKeyBytes {
		return host.Errorf(host.ErrInvalid, "a key with its own limit must have 1 to %d bytes, not %d", maxKeyBytes, len(key))
	}
	store, err := f.Stores.HostsState(featureName)
	if err != nil {
		return err
	}
	if f.isOff() {
		return host.Errorf(errors.ErrUnsupported, "%s are turned off by state.fleet: false or consumer.WithoutFleet", featureName)
	}
	err = write(ctx, store, process, key, v)
	if err != nil {
		return fmt.Errorf("store the limit of a key: %w", err)
	}
	f.expire()
	// A caller that gives up must not leave the hosts with the old value.
	err = f.Fleet.Announce(context.WithoutCancel(ctx))
	if err != nil {
		return fmt.Errorf("the limit is stored, but running hosts may not learn of it until you repeat the change: %w", err)
	}
	return nil
}
