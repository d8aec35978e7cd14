package concurrency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	// maxListed is the most keys in the list of one process.
	maxListed = 50 // keys of one process
	// MaxLabelBytes is the length to which the value of a listed key is cut.
	MaxLabelBytes  = 100
	reportInterval = time.Second
	listedFor      = 5 * reportInterval / 2
	brokerTimeout  = 3 * time.Second
)

// KeyUsage is the load on one key, across all hosts.
type KeyUsage struct {
	// Key is cut to MaxLabelBytes. Hash is state.Hash of the whole key, or empty if that is unknown.
	Key, Hash string
	// The waiting jobs are in a worker, and the postponed ones at the broker.
	Running, Waiting, Postponed int
}

// report offers the limiter's busiest keys to the list, at most once per reportInterval.
func (l *limiter) report(ctx context.Context) error {
	keys := l.busiest()
	if len(keys) == 0 || l.reports.IsClosing() {
		return nil
	}
	l.reports.Wake()
	return l.store.offerBusiest(ctx, l.process, keys)
}

func (l *limiter) busiest() (listed []listedKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.By == "" {
		return nil
	}
	keys := slices.SortedFunc(maps.Values(l.keys), func(a, b *key) int { return cmp.Compare(b.load(), a.load()) })
	for _, k := range keys[:min(len(keys), maxListed)] {
		listed = append(listed, listedKey{name: k.name, value: errtext.CutEnd(k.value, MaxLabelBytes), load: k.load()})
	}
	return listed
}

func (k *key) load() int { return k.last.running + k.last.backlog }

// Busiest returns the keys of a process's concurrency limit that have jobs, busiest first. also is a key that is
// read even if it is not among the busiest, or "".
func (f *Feature) Busiest(ctx context.Context, p *config.Process, also string) ([]KeyUsage, error) {
	if p.ConcurrencyLimit.Limit == 0 {
		return nil, host.Errorf(errors.ErrUnsupported, "process %s has no concurrency limit", p.Name)
	}
	if cfg := f.StateConfig().State; cfg != nil && cfg.Transport == "" && f.Role() != host.RoleHost {
		return nil, host.Errorf(errors.ErrUnsupported, "the state store is in the memory of the host: ask its REST API, or set state.transport")
	}
	store, err := f.Stores.State()
	if err != nil {
		return nil, err
	}
	keys, err := readKeys(ctx, storeOn(store), p.Name, p.ConcurrencyLimit.By, also)
	if err != nil {
		return nil, fmt.Errorf("read the concurrency limit of %s: %w", p.Name, err)
	}
	keys = f.countPostponed(ctx, p, keys)
	if also != "" {
		return keys, nil
	}
	return keys[:min(len(keys), maxListed)], nil
}

func readKeys(ctx context.Context, store store, process, by, also string) (keys []KeyUsage, err error) {
	listed := []listedKey{{name: keyName(process, "")}}
	if by != "" {
		listed, err = store.busiest(ctx, process)
		if err != nil {
			return nil, err
		}
		wanted := listedKey{name: keyName(process, also), value: errtext.CutEnd(also, MaxLabelBytes)}
		if also != "" && !slices.ContainsFunc(listed, func(k listedKey) bool { return k.name == wanted.name }) {
			listed = append(listed, wanted)
		}
	}
	keys, err = store.usage(ctx, listed)
	for i := range keys {
		keys[i].Hash = strings.TrimPrefix(listed[i].name, keyPrefix(process))
	}
	return busiestFirst(keys), err
}

// Recount returns the latest sample of a queue, which status, metrics and the dashboard show too.
func (f *Feature) Recount(ctx context.Context, p *config.Process) (core.QueueStats, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	sample := f.Queues.Samples().Recent(ctx, p.Name)[0]
	return sample.Stats, sample.Err
}

// WaitingKeys returns the keys whose jobs wait for a reason, busiest first.
func WaitingKeys(held *core.Waiting, reason, by string) []KeyUsage {
	return withPostponed(nil, reasonIn(held, reason), by)
}

// countPostponed corrects the store's estimates of postponed jobs. Those cover only the next few minutes, and
// include jobs that were cancelled, moved or deleted. So it prefers the waiting jobs of the queue's sample, and then
// those that the hosts have reported. With neither, it limits each estimate to the queue's ready and delayed jobs.
func (f *Feature) countPostponed(ctx context.Context, p *config.Process, keys []KeyUsage) []KeyUsage {
	held, _ := f.Waiting.Read(ctx, p.Name)
	estimated := slices.ContainsFunc(keys, func(k KeyUsage) bool { return k.Postponed > 0 })
	if !estimated && reasonIn(held, Reason).Jobs == 0 {
		return keys
	}
	stats, err := f.Recount(ctx, p)
	if err == nil && stats.Waiting != nil {
		held = stats.Waiting
	}
	if held != nil {
		return withPostponed(keys, reasonIn(held, Reason), p.ConcurrencyLimit.By)
	}
	if err == nil && stats.Ready != nil && stats.Delayed != nil {
		for i := range keys {
			keys[i].Postponed = min(keys[i].Postponed, int(*stats.Ready+*stats.Delayed))
		}
	}
	return busiestFirst(keys)
}

// reasonIn returns the part of held, which may be nil, that waits for a reason.
func reasonIn(held *core.Waiting, name string) core.WaitingReason {
	for _, reason := range cmp.Or(held, &core.Waiting{}).Reasons {
		if reason.Reason == name {
			return reason
		}
	}
	return core.WaitingReason{}
}

// withPostponed gives each key that held names its count. The estimates of the others share what is left.
func withPostponed(keys []KeyUsage, held core.WaitingReason, by string) []KeyUsage {
	named := held.Keys
	if by == "" {
		named = []core.WaitingKey{{Jobs: held.Jobs, Postponed: held.Postponed}}
	}
	left := held.Postponed
	isNamed := map[string]bool{}
	for _, counted := range named {
		k := slices.IndexFunc(keys, func(k KeyUsage) bool { return k.Key == counted.Key })
		if k < 0 {
			k = len(keys)
			keys = append(keys, KeyUsage{Key: counted.Key, Waiting: int(counted.Jobs - counted.Postponed)})
		}
		keys[k].Postponed = int(counted.Postponed)
		left -= counted.Postponed
		isNamed[counted.Key] = true
	}
	for i := range keys {
		if !isNamed[keys[i].Key] {
			keys[i].Postponed = min(keys[i].Postponed, int(max(left, 0)))
			left -= int64(keys[i].Postponed)
		}
	}
	return busiestFirst(keys)
}

func busiestFirst(keys []KeyUsage) []KeyUsage {
	keys = slices.DeleteFunc(keys, func(k KeyUsage) bool { return k.Running+k.Waiting+k.Postponed == 0 })
	smallsort.Stable(keys, func(a, b KeyUsage) int {
		return cmp.Or(cmp.Compare(b.Running+b.Waiting+b.Postponed, a.Running+a.Waiting+a.Postponed), cmp.Compare(a.Key, b.Key))
	})
	return keys
}
