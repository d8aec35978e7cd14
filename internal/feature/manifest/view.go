package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/address"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/processes/schedule"
)

// storeTransport is the name that NewWorker gives to its driver. Stored addresses contain it.
const storeTransport = "default"

// StoreConfig returns a config that has the state store at url, and no process.
func StoreConfig(url string) *config.Config {
	return &config.Config{
		Transports: []processes.Endpoint{{Name: storeTransport, URL: url}},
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
	// LackOfRecords means that the queue is not tracked, unlike others in the store.
	LackOfRecords
)

// Read builds the View of a service that has the config from StoreConfig. The newest manifest of a queue applies.
func Read(ctx context.Context, s *host.Service) (*View, error) {
	store, err := s.State()
	if err != nil {
		return nil, err
	}
	stored, err := state.ReadReports[manifest](ctx, store.Quiet(), topic)
	if err != nil {
		return nil, err
	}
	if len(stored) == 0 {
		return nil, core.Setupf("no worker from consumer.NewWorker has stored its queues there: start one, or check the URL's database and schema; " +
			"for a service with a config file, WithoutFleet or a prefix in WithState, use --config")
	}
	slices.SortFunc(stored, func(a, b state.Report[manifest]) int { return cmp.Compare(a.Age, b.Age) })
	endpoint, _ := host.FindEndpoint(s.Config(), storeTransport)
	v := &View{Config: StoreConfig(endpoint.URL)}
	untrackedQueues, err := v.addAll(s, stored)
	if v.Config.Tracking != nil {
		for _, name := range untrackedQueues {
			v.addGap(name, LackOfRecords, "keeps no job records, unlike other queues of this store")
		}
	}
	slices.SortFunc(v.Config.Processes, func(a, b *config.Process) int { return strings.Compare(a.Name, b.Name) })
	return v, err
}

// addAll expects the newest manifest first.
func (v *View) addAll(s *host.Service, stored []state.Report[manifest]) (untrackedQueues []string, _ error) {
	newestAge := map[string]time.Duration{}
	for _, report := range stored {
		m := report.Value
		_, isKnown := newestAge[m.Program]
		if !isKnown {
			newestAge[m.Program] = report.Age
		}
		// A program that runs on without these queues has also dropped their schedules.
		isSuperseded := report.Age-newestAge[m.Program] > 2*writeInterval
		if !isSuperseded {
			v.addSchedules(m.Schedules)
		}
		for _, q := range m.Queues {
			if v.Config.Process(q.Process.Name) != nil {
				continue
			}
			err := v.addQueue(s, q)
			if err != nil {
				return nil, fmt.Errorf("queue %s: %w", q.Process.Name, err)
			}
			v.addStores(m, q.Process.Name)
			if m.Tracking == untracked {
				untrackedQueues = append(untrackedQueues, q.Process.Name)
			}
		}
	}
	return untrackedQueues, nil
}

func (v *View) addSchedules(entries []schedule.Schedule) {
	for _, entry := range entries {
		isKnown := slices.ContainsFunc(v.Config.Schedules, func(other schedule.Schedule) bool { return other.Name == entry.Name })
		if !isKnown {
			v.Config.Schedules = append(v.Config.Schedules, entry)
		}
	}
}

func (v *View) addQueue(s *host.Service, q queue) error {
	p := &q.Process
	p.BacklogWarning = q.BacklogWarning
	p.RetryIsAssumed = true
	v.Config.Processes = append(v.Config.Processes, p)
	if p.DeadLetter.Driver == config.DeadSQL || p.DeadLetter.Transport != "" {
		v.addGap(p.Name, DeadLetters, "keeps its dead letters on a server whose URL only its program has")
	}
	switch {
	case q.OtherBroker != "":
		v.addGap(p.Name, Broker, "is on another server ("+q.OtherBroker+"), whose URL only its program has")
		v.hideBroker(p)
		return nil
	case q.HasDecoder:
		v.addGap(p.Name, Broker, "has a Decoder or Mapping, which only its program has")
		v.hideBroker(p)
		return nil
	}
	kind := s.KindOf(storeTransport)
	p.Transport = storeTransport
	p.Family = kind.Name
	p.Traits = kind.Traits
	driver, err := s.CurrentDriver(storeTransport)
	locator, canLocate := driver.(address.Locator)
	if err == nil && canLocate {
		p.Options, err = locator.OptionsAt(s.Binding(p), q.Layout, false)
	}
	return err
}

func (v *View) addStores(m manifest, queueName string) {
	switch m.Tracking {
	case defaultTracking:
		v.Config.Tracking = &config.Tracking{Transport: storeTransport, Prefix: config.DefaultTrackingPrefix}
	case customTracking:
		v.addGap(queueName, Records, "keeps its job records in a store that only its program has")
	}
	if m.HasOutbox {
		v.addGap(queueName, Outbox, "has an outbox in a database whose URL only its program has")
	}
}

func (v *View) addGap(queueName string, part Part, predicate string) {
	v.Gaps = append(v.Gaps, Gap{Queue: queueName, Part: part, Reason: "queue " + queueName + " " + predicate})
}
