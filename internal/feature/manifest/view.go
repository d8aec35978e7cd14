package manifest

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/smallsort"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
)

// storeTransport is the name that NewWorker gives to its driver. Stored addresses contain it.
const storeTransport = "default"

// StoreConfig returns a config that has the state store at url, and no process. Each of the other brokers
// is named after its kind.
func StoreConfig(url string, otherBrokers ...processes.Endpoint) *config.Config {
	return &config.Config{
		Transports: append([]processes.Endpoint{{Name: storeTransport, URL: url}}, otherBrokers...),
		State:      &config.State{Transport: storeTransport, Prefix: config.DefaultStatePrefix},
	}
}

// View is what the manifests in one state store tell about their workers.
type View struct {
	Config *config.Config
	// Gaps has an entry for each part of a queue that only its program can reach.
	Gaps []Gap
}

// Gap is a part of a queue that a manifest cannot describe.
type Gap struct {
	Queue string
	Part  Part
	// Reason is a sentence about the queue.
	Reason string
}

// Part is the subject of a Gap.
type Part int

// The parts of a queue.
const (
	Broker Part = iota
	DeadLetters
	Records
	Outbox
	// TrackingOptions differ from those of the View, which has one tracker for all queues.
	TrackingOptions
)

// Read builds the View of a service that has the config from StoreConfig. The newest manifest of a queue applies.
func (f *Feature) Read(ctx context.Context) (*View, error) {
	stored, err := f.newestFirst(ctx)
	if err != nil {
		return nil, err
	}
	if len(stored) == 0 {
		return nil, core.Setupf("no worker from consumer.NewWorker has stored its queues there: start one, or check the URL's database and schema; " +
			"for a service with a config file, WithoutFleet or a prefix in WithState, use --config")
	}
	v := &View{Config: &config.Config{Transports: slices.Clone(f.Config().Transports), State: f.Config().State}}
	tracked := slices.IndexFunc(stored, func(r state.Report[manifest]) bool { return r.Value.Tracking != nil })
	if tracked >= 0 {
		v.Config.Tracking = &config.Tracking{Options: *stored[tracked].Value.Tracking, Transport: storeTransport, Prefix: config.DefaultTrackingPrefix}
	}
	err = v.addAll(f, stored)
	slices.SortFunc(v.Config.Processes, func(a, b *config.Process) int { return strings.Compare(a.Name, b.Name) })
	return v, err
}

func (f *Feature) newestFirst(ctx context.Context) ([]state.Report[manifest], error) {
	store, err := f.Stores.State()
	if err != nil {
		return nil, err
	}
	stored, err := state.ReadReports[manifest](ctx, store.Quiet(), topic)
	smallsort.Stable(stored, func(a, b state.Report[manifest]) int { return cmp.Compare(a.Age, b.Age) })
	return stored, err
}

// Process returns the settings of a queue from its newest manifest, or nil.
func (f *Feature) Process(ctx context.Context, name string) (*config.Process, error) {
	stored, err := f.newestFirst(ctx)
	for _, report := range stored {
		for _, q := range report.Value.Queues {
			if q.Process.Name == name {
				return &q.Process, nil
			}
		}
	}
	return nil, err
}

// addAll expects the newest manifest first.
func (v *View) addAll(f *Feature, stored []state.Report[manifest]) error {
	for _, report := range stored {
		m := report.Value
		for _, q := range m.Queues {
			if v.Config.Process(q.Process.Name) != nil {
				continue
			}
			err := v.addQueue(f, q)
			if err != nil {
				return fmt.Errorf("queue %s: %w", q.Process.Name, err)
			}
			v.addStores(m, q.Process.Name)
		}
	}
	v.addTopics(f, stored)
	return nil
}

func (v *View) addQueue(f *Feature, q queue) error {
	p := &q.Process
	p.BacklogWarning = q.BacklogWarning
	v.Config.Processes = append(v.Config.Processes, p)
	if p.DeadLetter.Driver == config.DeadSQL || p.DeadLetter.Transport != "" {
		v.addGap(p.Name, DeadLetters, "keeps its dead letters on a server whose URL only its program has")
	}
	p.Transport = cmp.Or(q.OtherBroker, storeTransport)
	_, hasURL := host.FindEndpoint(f.Config(), p.Transport)
	switch {
	case !hasURL:
		v.addGap(p.Name, Broker, "is on another server ("+q.OtherBroker+"), which needs a second --url")
		v.hideBroker(p)
		return nil
	case q.HasDecoder:
		v.addGap(p.Name, Broker, "has a Decoder or Mapping, which only its program has")
		v.hideBroker(p)
		return nil
	}
	kind := f.Connections.KindOf(p.Transport)
	p.Family = kind.Name
	p.Traits = kind.Traits
	driver, err := f.Connections.CurrentDriver(p.Transport)
	locator, canLocate := driver.(address.Locator)
	if err == nil && canLocate {
		p.Options, err = locator.OptionsAt(f.Binding(p), q.Layout, false)
	}
	return err
}

func (v *View) addStores(m manifest, queueName string) {
	switch {
	case m.TracksElsewhere:
		v.addGap(queueName, Records, "keeps its job records in a store that only its program has")
	case v.Config.Tracking != nil && !reflect.DeepEqual(m.Tracking, &v.Config.Tracking.Options):
		v.addGap(queueName, TrackingOptions, "is not tracked like the queues of another worker on this server")
	}
	if m.HasOutbox {
		v.addGap(queueName, Outbox, "has an outbox in a database whose URL only its program has")
	}
}

func (v *View) addGap(queueName string, part Part, predicate string) {
	v.Gaps = append(v.Gaps, Gap{Queue: queueName, Part: part, Reason: "queue " + queueName + " " + predicate})
}
