// Package inserts applies unique keys, debounce and tracking to the jobs that applications insert
// straight into a queue's table; see brokerops.Inserter. It also carries out the cancellations and workflows of their transactions.
package inserts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
)

// The pause between two rounds grows between these bounds while there is nothing to do.
const minPause, maxPause = 10 * time.Millisecond, 100 * time.Millisecond

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		InserterOf(*config.Process) brokerops.Inserter
		OpenInserter(*config.Process) (brokerops.Inserter, error)
	}
	Publishers interface {
		CheckOptions(*config.Process, core.Outgoing) error
		PublisherThrough(*config.Process, core.PublishPort, []core.Extension, ...core.Listener) *core.Publisher
	}
	Features interface {
		Extensions(*config.Process) []core.Extension
	}
	Tracking interface {
		CheckWorkers(ctx context.Context, process string) error
	}
	Unique *unique.Feature
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// Feature gives the jobs that SQL has inserted their records and keys.
type Feature struct {
	Deps
	appliers map[brokerops.RequestKind]func(ctx context.Context, body []byte) error
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps, appliers: map[brokerops.RequestKind]func(context.Context, []byte) error{}}
	f.Accept(brokerops.CancelRequest, f.applyCancellation)
	return f
}

// Attachment reviews the inserted jobs of all processes of a host's config.
func (f *Feature) Attachment() host.Attachment {
	hasTables := func(cfg *config.Config) bool {
		return slices.ContainsFunc(cfg.Processes, func(p *config.Process) bool { return f.Connections.InserterOf(p) != nil })
	}
	return host.FollowConfig(f.Settings, "inserts", hasTables, func(ctx context.Context, needed bool) error {
		if needed {
			f.run(ctx)
		}
		return nil
	})
}

func (f *Feature) run(ctx context.Context) {
	calls := newRetries(f.Logger())
	pauses := backoff.Policy{First: minPause, Limit: maxPause}
	for idleRounds := 1; ctx.Err() == nil; idleRounds++ {
		byTransport := map[string][]*config.Process{}
		for _, p := range f.Config().Processes {
			byTransport[p.Transport] = append(byTransport[p.Transport], p)
		}
		var drivers []brokerops.Inserter
		for _, processes := range byTransport {
			driver := f.Connections.InserterOf(processes[0])
			if driver == nil {
				continue
			}
			drivers = append(drivers, driver)
			if f.follow(ctx, calls, driver, processes) {
				idleRounds = 1
			}
		}
		if len(drivers) == 1 { // This spares an idle host most rounds.
			drivers[0].AwaitUnreviewed(ctx, pauses.Step(idleRounds))
		} else {
			wait.Sleep(ctx, pauses.Step(idleRounds))
		}
	}
}

// follow reviews one batch of each selection of some processes that share a driver.
func (f *Feature) follow(ctx context.Context, calls *retries, driver brokerops.Inserter, processes []*config.Process) (busy bool) {
	var selections []brokerops.Selection
	for _, p := range processes {
		selections = append(selections, brokerops.Selection{Binding: f.Binding(p), Held: true})
		if f.Tracker != nil {
			selections = append(selections, brokerops.Selection{Binding: f.Binding(p)})
		}
	}
	var found []int
	name := processes[0].Transport
	calls.try(ctx, subject{transport: name}, func(ctx context.Context) (err error) {
		found, err = driver.Unreviewed(ctx, selections)
		return err
	})
	for _, position := range found {
		selection := selections[position]
		if selection.Held {
			queue := selection.Binding.Queue
			calls.try(ctx, subject{transport: name, requestsOf: queue}, func(ctx context.Context) error {
				n, err := f.carryOutSome(ctx, driver, brokerops.RequestFilter{Queue: queue, InTurns: true})
				busy = busy || n > 0
				return err
			})
		}
		calls.try(ctx, subject{transport: name, process: selection.Binding.Process, held: selection.Held}, func(ctx context.Context) error {
			hasReviewed, err := f.review(ctx, driver, selection)
			busy = busy || hasReviewed
			return err
		})
	}
	return busy
}

func (f *Feature) review(ctx context.Context, driver brokerops.Inserter, s brokerops.Selection) (hasReviewed bool, err error) {
	process, err := f.Process(s.Binding.Process)
	if errors.Is(err, host.ErrUnknownProcess) { // a reload has removed it
		return false, nil
	}
	if err == nil {
		err = driver.Review(ctx, s, func(batch brokerops.Review) error {
			r := &review{feature: f, tracker: f.Tracker, process: process, batch: batch, held: s.Held}
			hasReviewed = true
			return r.run(ctx)
		})
	}
	if err != nil {
		return false, fmt.Errorf("process %s: %w", s.Binding.Process, err)
	}
	return hasReviewed, nil
}
