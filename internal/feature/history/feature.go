// Package history records throughput, failures, backlog and timings.
//
// Each OS process counts its finished jobs and adds the counts to time buckets in the fleet
// store once a second. Counts and histograms are sums, so readers merge any buckets, job types
// and processes. The backlog is a sample that one host at a time takes from the broker,
// and that metrics and dashboards read too.
package history

import (
	"cmp"
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		InFleet() bool
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		Writer() *writer.Writer
	}
	Queues interface {
		AddressID(*config.Process) string
		BrokerStats(ctx context.Context, name string) (core.QueueStats, error)
		Recount(ctx context.Context, process string, stats *core.QueueStats) *int64
	}
	Runner interface{ Host() *host.Host }
}

// Feature records and reads the history of processes, and shares the samples of their queues.
type Feature struct {
	Deps
	samples *sampler
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps}
	f.samples = &sampler{feature: f, queues: map[string]*queue{}}
	return f
}

// Attachment records the history of the processes that a host or its child runs.
func (f *Feature) Attachment() host.Attachment {
	if f.Role() == host.RoleClient {
		return host.Attachment{Name: "history", Samples: f.samples, Finish: f.samples.close}
	}
	r := newRecorder(f.Stores.Writer(), f.openStore, f.Logger())
	return host.Attachment{
		Name:    "history",
		Samples: f.samples,
		Extend: func(p *config.Process) core.Extension {
			if _, _, err := f.Stores.FleetStore(); err != nil {
				return core.Extension{}
			}
			return core.Extension{Listener: r.counter(p.Name).listen}
		},
		Relayed: func(e *core.Event) {
			if e.Kind != eventkind.Finished {
				return
			}
			if _, shared, err := f.Stores.FleetStore(); err == nil && !shared { // otherwise the child writes to the store
				r.counter(e.Process).count(cmp.Or(e.Type, OtherType), e)
			}
		},
		Run:    f.samples.run,
		Finish: f.samples.close,
	}
}
