package state

import (
	"context"
	"slices"
	"sync"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

func (s *Store) startRenewalsLocked() {
	l := &s.leases
	if l.stop != nil {
		return
	}
	l.heldByOwner = map[string]Claim{}
	l.added = make(chan struct{}, 1)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.keepLeases(ctx) })
	running.Go(func() { s.keepFlushing(ctx) })
	l.stop = func() {
		cancel()
		running.Wait()
	}
}

// keepLeases renews the held leases until ctx ends. It hurries after an outage, because the grace period is short.
func (s *Store) keepLeases(ctx context.Context) {
	for next := renewalInterval; wait.Sleep(ctx, next); {
		next = renewalInterval
		if !s.renew() {
			next = renewalRetry
		}
	}
}

// keepFlushing writes delayed outcomes until ctx ends.
func (s *Store) keepFlushing(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-s.leases.added:
		case <-ctx.Done():
			return
		}
		if s.Flush(ctx) != nil {
			wait.Sleep(ctx, renewalRetry)
		}
	}
}

// renew reports whether it has renewed all leases. The store logs errors.
func (s *Store) renew() bool {
	ctx, l := context.Background(), &s.leases
	var claims, owned []Claim
	l.mu.Lock()
	l.renewing = true
	for owner, c := range l.heldByOwner {
		if c.Owned {
			owned = append(owned, Claim{Key: c.Key, Owner: owner, From: owner})
		} else {
			claims = append(claims, Claim{Key: c.Key, Owner: owner})
		}
	}
	l.mu.Unlock()
	statuses, err := s.Acquire(ctx, LeaseTime, claims...)
	if err == nil {
		err = s.Transfer(ctx, LeaseTime, owned...)
	}
	l.mu.Lock()
	l.renewing = false
	l.mu.Unlock()
	if err != nil {
		return false
	}
	_ = s.Flush(ctx) // keepFlushing repeats it
	// Another host may hold a key for a moment, until it finds that a grace period has begun.
	return !slices.ContainsFunc(statuses, func(status Status) bool { return !status.Acquired && !status.Done })
}

func (s *Store) closeLeases(ctx context.Context) error {
	s.leases.mu.Lock()
	stop := s.leases.stop
	s.leases.mu.Unlock()
	if stop != nil {
		stop()
	}
	s.leases.mu.Lock()
	hasSuccess := slices.ContainsFunc(s.leases.delayed, func(c Claim) bool { return c.TTL > 0 })
	s.leases.mu.Unlock()
	if !hasSuccess { // a command must not wait only to free leases
		return s.Flush(ctx)
	}
	return storehealth.RetryAtExit(ctx, func() error { return s.Flush(ctx) })
}
