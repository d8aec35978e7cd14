package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

const (
	inspectTimeout = 3 * time.Second
	// maxNamed is the most hosts or config parts that one message names.
	maxNamed = 5
)

// workWarnings reports the jobs and stored work that no live host takes.
func (f *Feature) workWarnings(ctx context.Context, overview Overview) []Warning {
	all := append([]Warning{}, f.workerWarnings(ctx, overview)...)
	for _, stall := range f.Features.Stalls(ctx) {
		all = append(all, Warning{Kind: WarningStalled, Process: stall.Process, Message: stall.Message + "; " + stall.Fix()})
	}
	return all
}

func hostWarnings(current snapshot) []Warning {
	all := []Warning{}
	live := slices.DeleteFunc(slices.Clone(current.hosts), func(h heartbeat) bool { return h.Health == HealthLost })
	if warning, differs := configWarning(live); differs {
		all = append(all, warning)
	}
	if len(live) >= maxHosts {
		all = append(all, Warning{Kind: WarningTooManyHosts, Message: fmt.Sprintf("only %d hosts are listed; further hosts still follow overrides", maxHosts)})
	}
	return all
}

// workerWarnings asks the brokers only about queues without a worker.
func (f *Feature) workerWarnings(ctx context.Context, overview Overview) []Warning {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	names, certain := f.WithoutWorker(overview)
	if !certain {
		return nil
	}
	var all []Warning
	for i, sample := range f.Queues.Samples().Recent(ctx, names...) {
		name, jobs := names[i], countJobs(sample)
		if jobs == 0 {
			continue
		}
		message := fmt.Sprintf("process %s has %d jobs and no live worker", name, jobs)
		if jobs == 1 {
			message = fmt.Sprintf("process %s has 1 job and no live worker", name)
		}
		if overview.Scope == ScopeHost {
			message += " on this host"
		}
		all = append(all, Warning{Kind: WarningNoWorker, Process: name, Message: message})
	}
	return all
}

// WithoutWorker returns the enabled processes, and those of listed hosts, that no live host runs.
// certain is false if a live host has more processes than its heartbeat lists.
func (f *Feature) WithoutWorker(overview Overview) (names []string, certain bool) {
	type queue struct{ transport, name string }
	cfg, working, served := f.Config(), map[string]bool{}, map[queue]bool{}
	for _, p := range cfg.Processes {
		if p.Enabled {
			working[p.Name] = false
		}
	}
	certain = true
	for _, h := range overview.Hosts {
		certain = certain && (h.Health == HealthLost || h.listsAllProcesses())
		for _, p := range h.Processes {
			works := h.Health != HealthLost && p.works()
			// Another project on the same store may have a process of this name, on a queue of its own.
			own := cfg.Process(p.Process)
			if own == nil || own.Queue == p.Queue {
				working[p.Process] = working[p.Process] || works
			}
			if works {
				served[queue{p.Transport, p.Queue}] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(working)), func(name string) bool {
		p := cfg.Process(name)
		isServedByOthers := p != nil && !p.Traits.BacklogPerProcess && served[queue{p.Transport, p.Queue}]
		return working[name] || isServedByOthers
	}), certain
}

// countJobs returns 0 if the broker does not tell. Statistics report its errors.
func countJobs(sample host.QueueSample) (jobs int64) {
	stats := sample.Stats
	for _, n := range []*int64{stats.Ready, stats.Delayed, stats.InFlight} {
		if sample.Err == nil && n != nil {
			jobs += *n
		}
	}
	return jobs
}

// configWarning compares each part of the config among the hosts that have it. In a tie, the value
// of the host that started first counts as the majority.
func configWarning(live []heartbeat) (_ Warning, differs bool) {
	type variant struct{ part, fingerprint string }
	counts, usual := map[variant]int{}, map[string]string{}
	for _, h := range live {
		for part, fingerprint := range h.ConfigParts {
			counts[variant{part, fingerprint}]++
		}
	}
	for _, h := range slices.SortedStableFunc(slices.Values(live), func(a, b heartbeat) int { return a.StartedAt.Compare(b.StartedAt) }) {
		for part, fingerprint := range h.ConfigParts {
			if counts[variant{part, fingerprint}] > counts[variant{part, usual[part]}] {
				usual[part] = fingerprint
			}
		}
	}
	warning, parts := Warning{Kind: WarningConfigDiffers}, map[string]bool{}
	var names []string
	for _, h := range live {
		unusual := false
		for part, fingerprint := range h.ConfigParts {
			if fingerprint != usual[part] {
				parts[part], unusual = true, true
			}
		}
		if unusual {
			warning.HostIDs = append(warning.HostIDs, h.ID)
			names = append(names, fmt.Sprintf("%s (pid %d)", h.Name, h.PID))
		}
	}
	warning.Message = fmt.Sprintf("the config of %s differs from that of the other hosts in %s", enumerate(names), enumerate(slices.Sorted(maps.Keys(parts))))
	return warning, len(names) > 0
}

func enumerate(items []string) string {
	if len(items) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:maxNamed], ", "), len(items)-maxNamed)
	}
	return strings.Join(items, ", ")
}
