package observe

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

const (
	// statsTimeout limits the wait for the reports of hosts.
	statsTimeout = host.SampleTimeout
	// rateSpan is the time between the two samples of SampleWithRate.
	rateSpan = 500 * time.Millisecond
)

// Observer samples processes repeatedly. Their rates come from the history that all hosts
// write, or else from the metrics of one host. It is not safe for concurrent use.
type Observer struct {
	deps     *Deps
	samples  host.Samples
	picked   []*config.Process
	scraper  *hostScraper // nil if no other host is known
	last     []reading
	fleetErr error
}

// reading holds the numbers from which a rate is derived.
type reading struct {
	at      time.Time
	waiting *int64       // ready, delayed and in flight
	totals  *host.Totals // nil if no host reports them
}

// NewObserver returns an Observer of the given processes. It needs no closing.
func NewObserver(deps *Deps, samples host.Samples, picked []*config.Process) *Observer {
	return &Observer{deps: deps, samples: samples, picked: picked, scraper: newHostScraper(deps.Config().Admin)}
}

// FleetErr returns why the last sample could not read the rates of all hosts, or nil.
func (o *Observer) FleetErr() error { return o.fleetErr }

// SampleWithRate is Sample for a single use. If a rate must come from a host's metrics, it
// samples twice.
func (o *Observer) SampleWithRate(ctx context.Context) []ProcessStats {
	all := o.Sample(ctx)
	for i, g := range o.last {
		if g.totals != nil && all[i].Scope != history.ScopeFleet {
			if !wait.Sleep(ctx, rateSpan) {
				return all
			}
			return o.Sample(ctx)
		}
	}
	return all
}

// Sample joins the counts of the queues with the reports of hosts. Rates from one host refer to the previous sample.
func (o *Observer) Sample(ctx context.Context) []ProcessStats {
	all := make([]ProcessStats, len(o.picked))
	readings := make([]reading, len(o.picked))
	reports := wait.Once(func() hostReports { return o.readReports(ctx) })
	var wg sync.WaitGroup
	wg.Go(func() { reports() })
	samples := o.samples.Recent(ctx, o.names()...)
	for i, process := range o.picked {
		wg.Go(func() {
			stats, err := orUnknown(samples[i].Stats, samples[i].Err)
			readings[i] = reading{at: samples[i].At, waiting: unfinished(stats)}
			s := ProcessStats{Process: process.Name, Transport: process.Transport, Queue: process.Queue, Err: err}
			s.Missing = err == nil && process.Traits.NoCountIfMissing && stats.Ready == nil
			if err == nil {
				s.Retrying = samples[i].Retrying
				s.SampleAgeSeconds = new(time.Since(samples[i].At).Round(time.Second / 10).Seconds())
			}
			if view := reports().metrics[process.Name]; view != nil {
				readings[i].at = reports().at
				readings[i].totals = &view.totals
				if err == nil {
					view.complete(process.Traits, &stats) // the host has recounted its own
				}
			}
			o.addLoad(ctx, &s, process, reports(), &stats)
			s.Ready = stats.Ready
			s.Delayed = stats.Delayed
			s.InFlight = stats.InFlight
			s.Dead = stats.Dead
			s.OldestSeconds = stats.OldestSeconds
			s.Lag = stats.Lag
			s.Paused = stats.Paused
			s.Waiting = stats.Waiting
			s.Keys = stats.Keys
			s.Blocked = stats.Blocked
			s.partitions = stats.Partitions
			all[i] = s
		})
	}
	wg.Wait()
	for i := range all {
		s := &all[i]
		if f, ok := reports().fleet[s.Process]; ok {
			s.Scope = history.ScopeFleet
			s.Rate = &f.Rate
			s.Activity = Activity{FailureRate: &f.FailureRate, DeadRate: &f.DeadRate, WaitSeconds: f.WaitSeconds, RunSeconds: f.RunSeconds}
		} else if o.last != nil {
			s.Rate = readings[i].since(o.last[i])
			s.Activity = readings[i].activitySince(o.last[i])
			if s.FailureRate != nil {
				s.Scope = history.ScopeHost
			}
		}
	}
	o.fleetErr = reports().fleetErr
	o.last = readings
	return all
}

func (o *Observer) names() []string {
	return slicex.Map(o.picked, func(process *config.Process) string { return process.Name })
}

// hostReports are the numbers that come from hosts, by process.
type hostReports struct {
	fleet    map[string]history.Figures
	fleetErr error
	load     *fleet.Load // nil if unknown
	// metrics has the metrics of one host, by process.
	metrics map[string]*hostMetrics
	// at is the time at which the metrics were read.
	at time.Time
}

// readReports scrapes a host only for rates that the fleet lacks, or counts that a broker lacks.
func (o *Observer) readReports(ctx context.Context) (r hostReports) {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	r.fleet, r.fleetErr = o.deps.History.Live(ctx, o.names())
	if r.fleetErr == nil {
		r.load = o.deps.Fleet.ReadLoad(ctx)
	}
	if slices.ContainsFunc(o.picked, func(p *config.Process) bool {
		_, reported := r.fleet[p.Name]
		return !reported || p.Traits.LateCounts || p.Traits.ReadyIncludesInFlight
	}) {
		r.at = time.Now()
		r.metrics = o.readHost(ctx)
	}
	return r
}

func (o *Observer) readHost(ctx context.Context) map[string]*hostMetrics {
	own := o.deps.Runner.Host()
	if own != nil && o.deps.Role() != host.RoleChild {
		return readOwnHost(own)
	}
	return o.scraper.read(ctx)
}

// complete fills in the counts that the broker lacks from the host's metrics.
func (view *hostMetrics) complete(broker transport.Traits, s *core.QueueStats) {
	if broker.LateCounts {
		s.InFlight = larger(s.InFlight, view.inFlight)
		s.Delayed = larger(s.Delayed, view.delayed)
	}
	if broker.ReadyIncludesInFlight && s.Ready != nil && s.InFlight == nil && view.inFlight != nil {
		s.InFlight = view.inFlight
		s.Ready = new(max(*s.Ready-*s.InFlight, 0))
	}
}

// larger returns the larger of two numbers, ignoring a nil one.
func larger(a, b *int64) *int64 {
	if a == nil || (b != nil && *b > *a) {
		return b
	}
	return a
}

func unfinished(s core.QueueStats) *int64 {
	if s.Ready == nil || s.Delayed == nil || s.InFlight == nil {
		return nil
	}
	return new(*s.Ready + *s.Delayed + *s.InFlight)
}

// since returns jobs per second since an earlier reading, or nil if unknown. Without a
// host it uses the decrease of the backlog, which is a lower bound.
func (g reading) since(earlier reading) *float64 {
	seconds := g.at.Sub(earlier.at).Seconds()
	ended := -1.0
	switch {
	case g.totals != nil && earlier.totals != nil:
		ended = g.totals.Settled - earlier.totals.Settled // negative if the host has restarted
	case g.totals == nil && g.waiting != nil && earlier.waiting != nil && *g.waiting < *earlier.waiting:
		ended = float64(*earlier.waiting - *g.waiting)
	}
	if ended < 0 || seconds <= 0 {
		return nil
	}
	return new(math.Round(10*ended/seconds) / 10)
}
