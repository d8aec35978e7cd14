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
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/waiting"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	maxListed      = 50  // keys of one process
	maxValueBytes  = 100 // of a listed key
	reportInterval = time.Second
	listedFor      = 5 * reportInterval / 2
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
	Running   int    `json:"running" doc:"Jobs that have a place."`
	Waiting   int    `json:"waiting" doc:"Jobs that wait for a place in a worker."`
	Postponed int    `json:"postponed" doc:"Jobs that were postponed at the broker. Jobs that no worker has seen are not counted."`
}

// report offers the holder's busiest keys to the list, at most once per reportInterval.
func (h *holder) report(ctx context.Context) {
	keys := h.busiest()
	if len(keys) > 0 {
		_ = h.store.offerBusiest(ctx, h.process, keys) // the store logs errors
	}
}

func (h *holder) busiest() (listed []listedKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.By == "" || time.Since(h.reportedAt) < reportInterval {
		return nil
	}
	h.reportedAt = time.Now()
	keys := slices.SortedFunc(maps.Values(h.keys), func(a, b *key) int { return cmp.Compare(b.load(), a.load()) })
	for _, k := range keys[:min(len(keys), maxListed)] {
		listed = append(listed, listedKey{name: k.name, value: core.CutText(k.value, maxValueBytes), load: k.load()})
	}
	return listed
}

func (k *key) load() int { return k.last.running + k.last.backlog }

// List returns the usage of the named process, or with an empty name that of all processes with a
// concurrency limit.
func List(ctx context.Context, s *host.Service, name string) ([]Usage, error) {
	selected := s.Config().Processes
	if name != "" {
		p, err := s.Process(name)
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
		store, err := readStore(s)
		if err != nil {
			return nil, err
		}
		keys, err := readKeys(ctx, storeOn(store), p.Name, p.ConcurrencyLimit.By)
		if err != nil {
			return nil, fmt.Errorf("read the concurrency limit of %s: %w", p.Name, err)
		}
		if held, err := waiting.Read(ctx, s, p.Name); err == nil { // otherwise the estimate stands
			keys = withPostponed(keys, held, p.ConcurrencyLimit.By)
		}
		all = append(all, Usage{p.Name, p.ConcurrencyLimit.Limit, p.ConcurrencyLimit.By, keys})
	}
	return all, nil
}

func readStore(s *host.Service) (*state.Store, error) {
	if cfg := s.StateConfig().State; cfg != nil && cfg.Transport == "" && s.Role() != host.RoleHost {
		return nil, host.Errorf(errors.ErrUnsupported, "the state store is in the memory of the host: ask its REST API, or set state.transport")
	}
	return s.State()
}

func readKeys(ctx context.Context, store store, process, by string) (keys []KeyUsage, err error) {
	listed := []listedKey{{name: keyName(process, "")}}
	if by != "" {
		if listed, err = store.busiest(ctx, process); err != nil {
			return nil, err
		}
	}
	keys, err = store.usage(ctx, listed)
	return busiestFirst(keys), err
}

// withPostponed replaces the estimates of postponed jobs, which only cover the next few minutes.
func withPostponed(keys []KeyUsage, held *core.Waiting, by string) []KeyUsage {
	i := slices.IndexFunc(held.Reasons, func(r core.WaitingReason) bool { return r.Reason == Reason })
	if i < 0 || by == "" {
		return keys
	}
	for _, counted := range held.Reasons[i].Keys {
		k := slices.IndexFunc(keys, func(k KeyUsage) bool { return k.Key == counted.Key })
		if k < 0 {
			k = len(keys)
			keys = append(keys, KeyUsage{Key: counted.Key, Waiting: int(counted.Jobs - counted.Postponed)})
		}
		keys[k].Postponed = int(counted.Postponed)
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
