// Package inserts applies unique keys, debounce and tracking to the jobs that applications insert
// straight into a queue's table; see transport.Inserter.
package inserts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/backoff"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// The pause between two rounds grows between these bounds while there is nothing to do.
const minPause, maxPause = 10 * time.Millisecond, 100 * time.Millisecond

// Feature reviews the inserted jobs of all processes of a host's config. It follows tracking.Feature.
func Feature(s *host.Service) (host.Attachment, error) {
	hasTables := func(cfg *config.Config) bool {
		return slices.ContainsFunc(cfg.Processes, func(p *config.Process) bool { return s.InserterOf(p) != nil })
	}
	a := host.FollowConfig(s, "inserts", hasTables, func(ctx context.Context, needed bool) error {
		if needed {
			tracker, _ := host.Lookup[*track.Tracker](s)
			f := &follower{service: s, tracker: tracker, retries: newRetries(s.Logger())}
			f.run(ctx)
		}
		return nil
	})
	a.Changes = answerChange
	return a, nil
}

// follower is owned by the goroutine of run.
type follower struct {
	service *host.Service
	tracker *track.Tracker // nil without tracking
	retries *retries
}

func (f *follower) run(ctx context.Context) {
	pauses := backoff.Policy{First: minPause, Limit: maxPause}
	for idleRounds := 1; ; idleRounds++ {
		byTransport := map[string][]*config.Process{}
		for _, p := range f.service.Config().Processes {
			byTransport[p.Transport] = append(byTransport[p.Transport], p)
		}
		for _, processes := range byTransport {
			if f.follow(ctx, processes) {
				idleRounds = 1
			}
		}
		if !wait.Sleep(ctx, pauses.Step(idleRounds)) {
			return
		}
	}
}

// follow reviews one batch of each selection of some processes that share a transport.
func (f *follower) follow(ctx context.Context, processes []*config.Process) (busy bool) {
	driver := f.service.InserterOf(processes[0])
	if driver == nil {
		return false
	}
	var selections []transport.Selection
	for _, p := range processes {
		selections = append(selections, transport.Selection{Binding: f.service.Binding(p), Held: true})
		if f.tracker != nil {
			selections = append(selections, transport.Selection{Binding: f.service.Binding(p)})
		}
	}
	var found []int
	name := processes[0].Transport
	f.retries.try(ctx, subject{transport: name}, func(ctx context.Context) (err error) {
		found, err = driver.Unreviewed(ctx, selections)
		return err
	})
	for _, position := range found {
		selection := selections[position]
		f.retries.try(ctx, subject{transport: name, process: selection.Binding.Process, held: selection.Held}, func(ctx context.Context) error {
			err := f.review(ctx, driver, selection)
			busy = busy || err == nil
			return err
		})
	}
	return busy
}

func (f *follower) review(ctx context.Context, driver transport.Inserter, s transport.Selection) error {
	process, err := f.service.Process(s.Binding.Process)
	if errors.Is(err, host.ErrUnknownProcess) { // a reload has removed it
		return nil
	}
	if err == nil {
		err = driver.Review(ctx, s, func(batch transport.Review) error {
			r := &review{service: f.service, tracker: f.tracker, process: process, batch: batch, held: s.Held}
			return r.run(ctx)
		})
	}
	if err != nil {
		return fmt.Errorf("process %s: %w", s.Binding.Process, err)
	}
	return nil
}
