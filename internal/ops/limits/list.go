package limits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// DefaultIdle is the usual Query.Idle.
const DefaultIdle = 100

// The kinds of limit.
const (
	Concurrency = "concurrency"
	Rate        = "rate"
)

// Query selects a listing.
type Query struct {
	// Process is empty for all processes that have a limit.
	Process string
	// Key selects one key, which is listed even if it has neither jobs nor its own value.
	Key string
	// Idle is the most keys without jobs in one limit. 0 is all.
	Idle int
}

// Usage is one limit of a process, with its keys.
type Usage struct {
	Process    string     `json:"process"`
	Kind       string     `json:"kind" enum:"concurrency,rate"`
	Limit      int        `json:"limit" doc:"The default for each key, according to the config of the answering program: jobs at once, or starts in each period."`
	PerSeconds float64    `json:"per_seconds,omitempty" doc:"The period of a rate limit."`
	By         string     `json:"by,omitempty" doc:"type or a meta key. Absent if the whole process has one limit."`
	OwnKeys    int        `json:"own_keys" doc:"The number of keys that have their own value."`
	Keys       []KeyUsage `json:"keys" nullable:"false" doc:"Up to 50 keys that have jobs, busiest first, and then idle keys that have their own value. A key can take a second to appear."`
}

// KeyUsage is the limit of one key, and its load across all hosts.
type KeyUsage struct {
	Key        string  `json:"key" doc:"The job type or meta value, cut to 100 bytes. Empty without by, and for jobs that lack the value."`
	Limit      int     `json:"limit" doc:"The limit that applies to the key."`
	PerSeconds float64 `json:"per_seconds,omitempty" doc:"The period of a rate limit."`
	Own        bool    `json:"own" doc:"Whether the limit is the key's own value, and not the default."`
	Running    *int    `json:"running,omitempty" doc:"Jobs that have a permit. Absent for a rate limit."`
	Waiting    int     `json:"waiting" doc:"Jobs that wait in a worker."`
	Postponed  int     `json:"postponed" doc:"Jobs that were postponed at the broker. Jobs that no worker has seen are not counted."`
}

// List returns the limits of processes, with the concurrency limit of each before its rate limit.
func List(ctx context.Context, deps *Deps, q Query) ([]Usage, error) {
	selected := deps.Config().Processes
	if q.Process != "" {
		p, err := Process(ctx, deps, q.Process)
		if err != nil {
			return nil, err
		}
		selected = []*config.Process{p}
	}
	all := []Usage{}
	for _, p := range selected {
		usage, err := listProcess(ctx, deps, p, q)
		if err != nil {
			return nil, err
		}
		all = append(all, usage...)
	}
	if q.Process != "" && len(all) == 0 {
		return nil, host.Errorf(errors.ErrUnsupported, "process %s has no concurrency limit and no rate limit", q.Process)
	}
	return all, nil
}

func listProcess(ctx context.Context, deps *Deps, p *config.Process, q Query) (all []Usage, err error) {
	if p.ConcurrencyLimit.Limit == 0 && p.RateLimit.Limit == 0 {
		return nil, nil
	}
	values, err := deps.KeyLimits.Read(ctx, p.Name)
	if err != nil {
		return nil, fmt.Errorf("read the limits of %s: %w", p.Name, err)
	}
	if p.ConcurrencyLimit.Limit > 0 {
		busy, err := deps.Concurrency.Busiest(ctx, p, q.Key)
		if err != nil {
			return nil, err
		}
		all = append(all, concurrencyOf(p).describe(values, busy, q))
	}
	if p.RateLimit.Limit > 0 {
		all = append(all, rateOf(p).describe(values, waitingForTokens(ctx, deps, p), q))
	}
	return all, nil
}

// waitingForTokens is empty if the hosts' reports are unknown.
func waitingForTokens(ctx context.Context, deps *Deps, p *config.Process) []concurrency.KeyUsage {
	held, _ := deps.Waiting.Read(ctx, p.Name)
	if held == nil || held.Jobs == 0 {
		return nil
	}
	recounted, _ := deps.Concurrency.Recount(ctx, p)
	return concurrency.WaitingKeys(cmp.Or(recounted.Waiting, held), ratelimit.Reason, p.RateLimit.By)
}

// limit describes one kind of limit of a process.
type limit struct {
	Usage
	// applied returns the row of an idle key with a value.
	applied func(keylimit.Value) KeyUsage
}

func concurrencyOf(p *config.Process) limit {
	standard := p.ConcurrencyLimit
	return limit{
		Usage: Usage{Process: p.Name, Kind: Concurrency, Limit: standard.Limit, By: standard.By},
		applied: func(v keylimit.Value) KeyUsage {
			return KeyUsage{Limit: cmp.Or(v.Concurrency, standard.Limit), Own: v.Concurrency > 0, Running: new(0)}
		},
	}
}

func rateOf(p *config.Process) limit {
	standard := p.RateLimit
	return limit{
		Usage: Usage{Process: p.Name, Kind: Rate, Limit: standard.Limit, PerSeconds: standard.Per.Seconds(), By: standard.By},
		applied: func(v keylimit.Value) KeyUsage {
			rate := v.ApplyToRate(standard)
			return KeyUsage{Limit: rate.Limit, PerSeconds: rate.Per.Seconds(), Own: v.Rate > 0}
		},
	}
}

func (l limit) describe(values keylimit.Values, busy []concurrency.KeyUsage, q Query) Usage {
	own := maps.Collect(maps.All(values))
	maps.DeleteFunc(own, func(_ string, v keylimit.Value) bool { return l.By == "" || !l.applied(v).Own })
	usage := l.Usage
	usage.OwnKeys = len(own)
	usage.Keys = []KeyUsage{}
	isOneKey := q.Key != "" && l.By != ""
	if isOneKey {
		own = keylimit.Values{q.Key: own[q.Key]}
	}
	idle := slices.Sorted(maps.Keys(own))
	for _, load := range busy {
		i := slices.IndexFunc(idle, func(key string) bool { return isKeyOf(load, key) })
		var value keylimit.Value
		if i >= 0 {
			value = own[idle[i]]
			idle = slices.Delete(idle, i, i+1)
		} else if isOneKey {
			continue
		}
		usage.Keys = append(usage.Keys, l.applied(value).withLoad(load))
	}
	for _, key := range idle[:min(len(idle), cmp.Or(q.Idle, len(idle)))] {
		usage.Keys = append(usage.Keys, l.applied(own[key]).withLoad(concurrency.KeyUsage{Key: labelOf(key)}))
	}
	return usage
}

func labelOf(key string) string { return errtext.CutEnd(key, concurrency.MaxLabelBytes) }

// isKeyOf tells long keys with the same start apart, if the load has a hash.
func isKeyOf(load concurrency.KeyUsage, key string) bool {
	return load.Key == labelOf(key) && (load.Hash == "" || load.Hash == state.Hash(key))
}

func (k KeyUsage) withLoad(load concurrency.KeyUsage) KeyUsage {
	k.Key = load.Key
	k.Waiting = load.Waiting
	k.Postponed = load.Postponed
	if k.Running != nil {
		k.Running = &load.Running
	}
	return k
}
