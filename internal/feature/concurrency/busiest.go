package concurrency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// maxListed is the most keys in the list of one process.
	maxListed = 50 // keys of one process
	// maxValueBytes is the length to which the value of a listed key is cut.
	maxValueBytes  = 100
	reportInterval = time.Second
	listedFor      = 5 * reportInterval / 2
	brokerTimeout  = 3 * time.Second
)

// Usage is the concurrency limit of one process and its busiest keys.
type Usage struct {
	Process string     `json:"process"`
	Limit   int        `json:"limit" doc:"Jobs that may run at once for each key, according to the config of the answering program."`
	By      string     `json:"by,omitempty" doc:"type or a meta key. Absent if the whole process has one limit."`
	Keys    []KeyUsage `json:"keys" nullable:"false" doc:"Up to 50 keys that have jobs, busiest first. A key can take a second to appear."`
}

// KeyUsage is the load on one key, across all hosts.
type KeyUsage struct {
	Key       string `json:"key" doc:"The job type or meta value, cut to 100 bytes. Empty without by, and for jobs that lack the value."`
	Running   int    `json:"running" doc:"Jobs that have a permit."`
	Waiting   int    `json:"waiting" doc:"Jobs that wait for a permit in a worker."`
	Postponed int    `json:"postponed" doc:"Jobs that were postponed at the broker. Jobs that no worker has seen are not counted."`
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
		listed = append(listed, listedKey{name: k.name, value: errtext.CutEnd(k.value, maxValueBytes), load: k.load()})
	}
	return listed
}

func (k *key) load() int { return k.last.running + k.last.backlog }

// List returns the usage of the named process, or with an empty name that of all processes with a
// concurrency limit.
func (f *Feature) List(ctx context.Context, name string) ([]Usage, error) {
	selected := f.Config().Processes
	if name != "" {
		p, err := f.Process(name)
		if err != nil {
			return nil, err
		}
		selected = []*config.Process{p}
		if p.ConcurrencyLimit.Limit == 0 {
			return nil, host.Errorf(errors.ErrUnsupported, "process %s has no concurrency limit", p.Name)
		}
	}
	all := []Usage{}
	for _, p := range selected {
		if p.ConcurrencyLimit.Limit == 0 {
			continue
		}
		store, err := f.readStore()
		if err != nil {
			return nil, err
		}
		keys, err := readKeys(ctx, storeOn(store), p.Name, p.ConcurrencyLimit.By)
		if err != nil {
			return nil, fmt.Errorf("read the concurrency limit of %s: %w", p.Name, err)
		}
		keys = f.countPostponed(ctx, p, keys)
		all = append(all, Usage{p.Name, p.ConcurrencyLimit.Limit, p.ConcurrencyLimit.By, keys})
	}
	return all, nil
}

func (f *Feature) readStore() (*state.Store, error) {
	if cfg := f.StateConfig().State; cfg != nil && cfg.Transport == "" && f.Role() != host.RoleHost {
		return nil, host.Errorf(errors.ErrUnsupported, "the state store is in the memory of the host: ask its REST API, or set state.transport")
	}
	return f.Stores.State()
}

func readKeys(ctx context.Context, store store, process, by string) (keys []KeyUsage, err error) {
	listed := []listedKey{{name: keyName(process, "")}}
	if by != "" {
		listed, err = store.busiest(ctx, process)
		if err != nil {
			return nil, err
		}
	}
	keys, err = store.usage(ctx, listed)
	return busiestFirst(keys), err
}

// countPostponed corrects the store's estimates of postponed jobs. Those cover only the next few minutes, and
// include jobs that were cancelled, moved or deleted. The figures that the other interfaces show replace them.
func (f *Feature) countPostponed(ctx context.Context, p *config.Process, keys []KeyUsage) []KeyUsage {
	held, _ := f.Waiting.Read(ctx, p.Name)
	estimated := slices.ContainsFunc(keys, func(k KeyUsage) bool { return k.Postponed > 0 })
	if !estimated && reasonIn(held).Jobs == 0 {
		return keys
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	sample := f.Queues.Samples().Recent(ctx, p.Name)[0]
	stats, err := sample.Stats, sample.Err
	if err == nil && stats.Waiting != nil {
		held = stats.Waiting
	}
	if held != nil {
		return withPostponed(keys, reasonIn(held), p.ConcurrencyLimit.By)
	}
	if err == nil && stats.Ready != nil && stats.Delayed != nil {
		for i := range keys {
			keys[i].Postponed = min(keys[i].Postponed, int(*stats.Ready+*stats.Delayed))
		}
	}
	return busiestFirst(keys)
}

// reasonIn returns the part of held, which may be nil, that waits for a concurrency limit.
func reasonIn(held *core.Waiting) core.WaitingReason {
	for _, reason := range cmp.Or(held, &core.Waiting{}).Reasons {
		if reason.Reason == Reason {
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
	slices.SortFunc(keys, func(a, b KeyUsage) int {
		return cmp.Or(cmp.Compare(b.Running+b.Waiting+b.Postponed, a.Running+a.Waiting+a.Postponed), cmp.Compare(a.Key, b.Key))
	})
	return keys[:min(len(keys), maxListed)]
}
