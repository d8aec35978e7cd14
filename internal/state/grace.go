package state

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/leasetime"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/internal/state/storehealth"
)

// The leases in the store expire during an outage, and their owners take them again afterwards. So that no
// other job gets there first, a long outage is followed by a grace period, in which no job gets a new lease.
// It ends as soon as the hosts from before the outage have had time to renew.
const (
	// leaseMargin is what is left of a lease when its renewal is due. It is the longest grace period.
	leaseMargin = LeaseTime - RenewalInterval
	// noticeTime is how long an outage can last before a host makes a call.
	noticeTime = 3 * time.Second
	// unknownOutage is the assumed age of an outage during which a host starts.
	unknownOutage = 5 * time.Minute
	// renewalTime is how long a host needs to renew its leases once it can reach the store: a call from the
	// outage times out, and is repeated.
	renewalTime = callTimeout + keeper.Retry
)

// GraceReason is in the error of a call that a grace period refuses, and so in the reason why a process is not ready.
const GraceReason = "hosts that were out of contact have a few seconds to renew their leases"

var errGrace = storeError{errors.New(GraceReason)}

// Hosts is the list of hosts. Its methods call the store, and report false after an error.
type Hosts interface {
	// AreBack reports whether all hosts that were alive some time ago can reach the store now.
	AreBack(ctx context.Context, ago time.Duration) bool
	// LatestGap returns the latest time that may have been an outage.
	LatestGap(ctx context.Context) (gap Gap, found bool)
}

// grace is the outage clock of a backend.
type grace struct {
	keeper  *keeper.Keeper
	ctx     context.Context // ends at close
	cancel  context.CancelFunc
	calling sync.WaitGroup
	created time.Time

	joining   chan struct{} // capacity 1; full during joinGrace. It guards hasJoined, and is taken before mu.
	hasJoined bool

	mu    sync.Mutex
	hosts Hosts // nil if there is no list of hosts
	// calls follows all calls. grants follows those for new leases, which can fail while others succeed, as when
	// one node of a Cluster is down.
	calls, grants leasetime.Failures
	hasSucceeded  bool
	// No new lease is granted between these times.
	from, until time.Time
}

func newGrace(k *keeper.Keeper) *grace {
	g := &grace{keeper: k, created: time.Now(), joining: make(chan struct{}, 1)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// SetHosts lets grace periods end early, and lets a new host join one.
func (s *Store) SetHosts(hosts Hosts) {
	s.grace.mu.Lock()
	defer s.grace.mu.Unlock()
	s.grace.hosts = hosts
}

// InGrace reports whether jobs must wait for new leases. Its first call may ask the store.
func (s *Store) InGrace() bool {
	s.joinGrace()
	g := s.grace
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	return now.After(g.from) && now.Before(g.until)
}

// Grant makes a call that takes new leases for jobs. It fails during a grace period, which that call itself may
// begin. After any error, the caller must free what the call may have taken.
func (s *Store) Grant(call func() error) error {
	if s.InGrace() {
		return errGrace
	}
	began := time.Now()
	err := call()
	s.grace.observe(&s.grace.grants, began, err)
	if err == nil && s.InGrace() {
		return errGrace
	}
	return err
}

// observe records the result of a call, and begins a grace period if that ends a long outage.
func (g *grace) observe(series *leasetime.Failures, began time.Time, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	outageBegan, length := series.Observe(began, err, leaseMargin)
	if err != nil {
		return
	}
	now := time.Now()
	isLong := length >= storehealth.Patience
	isFirst := !g.hasSucceeded
	g.hasSucceeded = true
	switch {
	case isFirst && !outageBegan.IsZero():
		g.beginLocked(outageBegan.Add(-unknownOutage), now.Add(leaseMargin))
	case isLong:
		g.beginLocked(outageBegan.Add(-noticeTime), now.Add(leaseMargin))
	}
}

func (g *grace) beginLocked(outageBegan, until time.Time) {
	g.keeper.RenewAll()
	g.grants = leasetime.Failures{}
	now := time.Now()
	if now.After(g.until) {
		g.from = outageBegan.Add(leaseMargin)
	}
	g.until = until
	hosts := g.hosts
	canShorten := hosts != nil && until.Sub(now) > renewalTime
	if canShorten && g.ctx.Err() == nil {
		g.calling.Go(func() { g.shorten(hosts, outageBegan, until) })
	}
}

// shorten ends the grace period that lasts until a time, once the hosts are back.
func (g *grace) shorten(hosts Hosts, outageBegan, until time.Time) {
	ctx, cancel := context.WithDeadline(g.ctx, until.Add(-renewalTime))
	defer cancel()
	for !hosts.AreBack(ctx, time.Since(outageBegan)) {
		if !wait.Sleep(ctx, keeper.Retry) {
			return
		}
	}
	g.moveEnd(until, time.Now().Add(renewalTime))
}

// moveEnd does nothing if the end has changed meanwhile, as after another outage.
func (g *grace) moveEnd(from, to time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.until.Equal(from) {
		g.until = to
	}
}

func (g *grace) close() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.calling.Wait()
}
