// Package manifest lets the command line operate a Go worker that has no config file. The worker stores its settings in
// the state store, and the command line builds a config from them.
//
// A manifest has no URL or secret, and cannot hold code. View refuses the actions that need those.
package manifest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"runtime/debug"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	scheduling "github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

const (
	// writeInterval is the time between a worker's writes. They are repeated because the store can lose its data.
	writeInterval = time.Minute
	// lifetime is how long a stopped worker's queues stay known.
	lifetime = 30 * 24 * time.Hour
)

var topic = state.Topic{Kind: "manifests", Name: "workers"}

// manifest is the stored form of a worker's settings. Workers with the same queues share one.
type manifest struct {
	// Program is the import path of the worker's main package.
	Program string       `json:"program"`
	Queues  []queue      `json:"queues"`
	Topics  []eventTopic `json:"topics,omitempty"`
	// Tracking is nil unless the records are on the server of the state store, with the default prefix.
	Tracking *tracking.Options `json:"tracking,omitempty"`
	// TracksElsewhere means that they are in any other store.
	TracksElsewhere bool `json:"tracks_elsewhere,omitempty"`
	// Schedules have no payload and no meta.
	Schedules []schedule.Schedule `json:"schedules,omitempty"`
	// ScheduledJobs has their envelopes by name.
	ScheduledJobs map[string][]byte `json:"scheduled_jobs,omitempty"`
	HasOutbox     bool              `json:"has_outbox,omitempty"`
}

type queue struct {
	// The names of the fields of Process are part of the stored format.
	Process        config.Process  `json:"process"`
	BacklogWarning time.Duration   `json:"backlog_warning"`
	Layout         json.RawMessage `json:"layout"`
	HasDecoder     bool            `json:"has_decoder,omitempty"`
	// OtherBroker is the kind of the queue's broker. It is empty if that is the server of the state store.
	OtherBroker string `json:"other_broker,omitempty"`
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
		KindOf(name string) transport.Transport
	}
	Stores interface {
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		State() (*state.Store, error)
	}
	Queues interface {
		Locate(*config.Process) address.Location
	}
	Publishers scheduling.Interceptor
	Runner     interface {
		Host() *host.Host
		RetryRules(*config.Process) ([]core.RetryRule, error)
	}
	Tracking interface{ IsOn(transport string) bool }
}

// Feature stores and reads the settings of workers that have no config file.
type Feature struct{ Deps }

// New returns the feature of a program.
func New(deps Deps) *Feature { return &Feature{Deps: deps} }

// Attachment is on in a worker that has no config file, and a state store on a server.
func (f *Feature) Attachment() host.Attachment {
	a := host.Attachment{Name: "manifest"}
	if f.Config().Path != "" || !f.isShared() {
		return a
	}
	a.Run = func(ctx context.Context) error {
		store, err := f.Stores.State()
		if err != nil {
			return err
		}
		own := f.describe()
		f.addSchedules(ctx, &own)
		f.Stores.Poll(ctx, 0, nil, func() time.Duration {
			limited, cancel := context.WithTimeout(ctx, writeInterval)
			defer cancel()
			// The store's other users report an outage.
			_ = store.Quiet().WriteReport(limited, topic, own.id(), lifetime, own)
			return writeInterval
		})
		return nil
	}
	return a
}

func (m manifest) id() string {
	hash := sha256.New()
	for _, q := range m.Queues {
		hash.Write([]byte(q.Process.Name + "\n"))
	}
	return hex.EncodeToString(hash.Sum(nil)[:12])
}

// describe covers the queues that the worker consumes. It may have other settings for those to which it only publishes.
func (f *Feature) describe() manifest {
	cfg := f.Config()
	m := manifest{HasOutbox: cfg.Outbox != config.Outbox{}}
	if f.Tracking.IsOn(cfg.State.Transport) {
		m.Tracking = new(cfg.Tracking.Options)
		m.Tracking.Logger = nil
	}
	m.TracksElsewhere = cfg.Tracking != nil && m.Tracking == nil
	build, isKnown := debug.ReadBuildInfo()
	if isKnown {
		m.Program = build.Path
	}
	m.Topics = slicex.Map(cfg.Topics, f.describeTopic)
	for _, running := range f.Runner.Host().Manager().Status() {
		m.Queues = append(m.Queues, f.describeQueue(cfg.Process(running.Name)))
	}
	return m
}

func (f *Feature) describeQueue(p *config.Process) queue {
	layout, _ := json.Marshal(f.Queues.Locate(p).Layout) // It has only strings and numbers.
	q := queue{Process: *p, BacklogWarning: p.BacklogWarning, Layout: layout, HasDecoder: p.Decoder != nil}
	// These can hold secrets.
	q.Process.Options = nil
	q.Process.DeadDatabase = config.Database{}
	q.OtherBroker = f.otherBroker(p)
	q.Process.RetryTypes, _ = f.Runner.RetryRules(p) // The worker has started, so its handlers are valid.
	return q
}

func (f *Feature) isOnStateServer(transport string) bool {
	serverOf := func(transport string) string {
		return f.Queues.Locate(&config.Process{Spec: processes.Spec{Transport: transport}}).Server
	}
	return serverOf(transport) == serverOf(f.Config().State.Transport)
}
