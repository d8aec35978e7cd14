// Package inserts applies unique keys, debounce and tracking to the jobs that applications insert
// straight into a queue's table; see transport.Inserter.
package inserts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/backoff"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wait"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
)

const (
	// The pause between two rounds grows between these bounds while there is nothing to do.
	minPause, maxPause = 10 * time.Millisecond, 250 * time.Millisecond
	// The same for a transport or a selection that fails.
	minRetryDelay, maxRetryDelay = 200 * time.Millisecond, 5 * time.Second

	callTimeout = 20 * time.Second
)

// Feature reviews the inserted jobs of all processes of a host's config. It follows tracking.Feature.
func Feature(s *host.Service) (host.Attachment, error) {
	hasTables := func(cfg *config.Config) bool {
		return slices.ContainsFunc(cfg.Processes, func(p *config.Process) bool { return s.InserterOf(p) != nil })
	}
	return host.FollowConfig(s, "inserts", hasTables, func(ctx context.Context, needed bool) error {
		if needed {
			tracker, _ := host.Lookup[*tracking.Tracker](s)
			f := &follower{service: s, tracker: tracker, failures: map[subject]failure{}}
			f.run(ctx)
		}
		return nil
	}), nil
}

// follower is owned by the goroutine of run.
type follower struct {
	service  *host.Service
	tracker  *tracking.Tracker // nil without tracking
	failures map[subject]failure
}

// subject is a transport, or the held or other jobs of one of its processes.
type subject struct {
	transport, process string
	held               bool
}

type failure struct {
	count   int
	retryAt time.Time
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
	f.try(ctx, subject{transport: name}, func(ctx context.Context) (err error) {
		found, err = driver.Unreviewed(ctx, selections)
		return err
	})
	for _, position := range found {
		selection := selections[position]
		f.try(ctx, subject{transport: name, process: selection.Binding.Process, held: selection.Held}, func(ctx context.Context) error {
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

// try makes a call unless its subject has just failed, so that one failure delays no other subject.
func (f *follower) try(ctx context.Context, s subject, call func(context.Context) error) {
	last := f.failures[s]
	if time.Now().Before(last.retryAt) {
		return
	}
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := call(limited)
	if err == nil || ctx.Err() != nil {
		delete(f.failures, s)
		return
	}
	if last.count == 0 {
		f.service.Logger().Warn("inserts.error", "transport", s.transport, "error", host.Masked(err))
	}
	delay := backoff.Policy{First: minRetryDelay, Limit: maxRetryDelay}.Step(last.count + 1)
	f.failures[s] = failure{count: last.count + 1, retryAt: time.Now().Add(delay)}
}
