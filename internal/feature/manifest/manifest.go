// Package manifest lets the command line operate a Go worker that has no config file. The worker stores its settings in
// the state store, and the command line builds a config from them.
//
// A manifest has no URL, secret or payload, and cannot hold code. View refuses the actions that need those.
package manifest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"runtime/debug"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/processes/schedule"
	"github.com/goconsumer/consumer/tracking"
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
	Program string  `json:"program"`
	Queues  []queue `json:"queues"`
	// Tracking is nil unless the records are on the server of the state store, with the default prefix.
	Tracking *tracking.Options `json:"tracking,omitempty"`
	// TracksElsewhere means that they are in any other store.
	TracksElsewhere bool `json:"tracks_elsewhere,omitempty"`
	// Schedules have no payload and no meta.
	Schedules []schedule.Schedule `json:"schedules,omitempty"`
	HasOutbox bool                `json:"has_outbox,omitempty"`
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

// Feature is on in a worker that has no config file, and a state store on a server.
func Feature(s *host.Service) (host.Attachment, error) {
	a := host.Attachment{Name: "manifest", Changes: answerChange}
	cfg := s.Config()
	if cfg.Path != "" || cfg.State == nil || cfg.State.Transport == "" || cfg.State.NoFleet {
		return a, nil
	}
	a.Run = func(ctx context.Context) error {
		store, err := s.State()
		if err != nil {
			return err
		}
		own := describe(s)
		s.Poll(ctx, 0, nil, func() time.Duration {
			limited, cancel := context.WithTimeout(ctx, writeInterval)
			defer cancel()
			// The store's other users report an outage.
			_ = store.Quiet().WriteReport(limited, topic, own.id(), lifetime, own)
			return writeInterval
		})
		return nil
	}
	return a, nil
}

func (m manifest) id() string {
	hash := sha256.New()
	for _, q := range m.Queues {
		hash.Write([]byte(q.Process.Name + "\n"))
	}
	return hex.EncodeToString(hash.Sum(nil)[:12])
}

// describe covers the queues that the worker consumes. It may have other settings for those to which it only publishes.
func describe(s *host.Service) manifest {
	cfg := s.Config()
	m := manifest{HasOutbox: cfg.Outbox != config.Outbox{}}
	if trackingfeature.IsOn(s, cfg.State.Transport) {
		m.Tracking = new(cfg.Tracking.Options)
		m.Tracking.Logger = nil
	}
	m.TracksElsewhere = cfg.Tracking != nil && m.Tracking == nil
	build, isKnown := debug.ReadBuildInfo()
	if isKnown {
		m.Program = build.Path
	}
	for _, running := range s.Host().Manager().Status() {
		m.Queues = append(m.Queues, describeQueue(s, cfg.Process(running.Name)))
	}
	for _, entry := range cfg.Schedules {
		entry.Payload = nil
		entry.Meta = nil
		m.Schedules = append(m.Schedules, entry)
	}
	return m
}

func describeQueue(s *host.Service, p *config.Process) queue {
	layout, _ := json.Marshal(s.Locate(p).Layout) // It has only strings and numbers.
	q := queue{Process: *p, BacklogWarning: p.BacklogWarning, Layout: layout, HasDecoder: p.Decoder != nil}
	// These can hold secrets.
	q.Process.Options = nil
	q.Process.DeadDatabase = config.Database{}
	if !isOnStateServer(s, p.Transport) {
		q.OtherBroker = s.KindOf(p.Transport).Name
	}
	return q
}

func isOnStateServer(s *host.Service, transport string) bool {
	serverOf := func(transport string) string {
		return s.Locate(&config.Process{Spec: processes.Spec{Transport: transport}}).Server
	}
	return serverOf(transport) == serverOf(s.Config().State.Transport)
}
