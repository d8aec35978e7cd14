package combination

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

var errNetwork = errors.New("injected network error")

// network holds the latency and the faults of the simulated stores.
type network struct {
	latency time.Duration
	resends bool

	mu     sync.Mutex
	faults []*event
	calls  int
}

func (n *network) add(fault *event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = append(n.faults, fault)
}

// faultOf returns the fault that affects a call. actLoseReply affects every second one.
func (n *network) faultOf(s server) (kind action, end time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.faults {
		if e.server == s && !e.is(actSlow) && time.Now().Before(e.end) {
			n.calls++
			if !e.is(actLoseReply) || n.calls%2 == 0 {
				return e.action, e.end
			}
		}
	}
	return "", time.Time{}
}

// answerTimeOf returns how long a call waits at a slow store.
func (n *network) answerTimeOf(s server) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, e := range n.faults {
		if e.server == s && e.is(actSlow) && time.Now().Before(e.end) {
			return e.answerTime
		}
	}
	return 0
}

// link connects one OS process to the stores.
type link struct {
	*network
	crashed atomic.Bool
}

func (l *link) call(ctx context.Context, s server, apply func() error) error {
	wait.Sleep(ctx, l.answerTimeOf(s))
	fault, end := l.faultOf(s)
	if fault == actStall {
		wait.Sleep(ctx, time.Until(end))
	}
	time.Sleep(l.latency)
	if ctx.Err() != nil || fault == actOutage || l.crashed.Load() {
		return cmp.Or(ctx.Err(), errNetwork)
	}
	err := apply()
	time.Sleep(l.latency)
	if fault == actLoseReply {
		return errNetwork
	}
	return err
}

// connect returns the program's connection to the state store. With resends, a third of the calls run twice.
// They are chosen at random, because a fixed period can hit the same call of each poll for ever.
func (l *link) connect(store *sim.Store) *sim.Store {
	connection := store.Connect()
	connection.Intercept(func(ctx context.Context, _ []state.Call, apply func() error) error {
		return l.call(ctx, stateStore, func() error {
			if l.resends && rand.IntN(3) == 0 {
				_ = apply()
			}
			return apply()
		})
	})
	return connection
}

type remoteDeadList struct {
	*sim.DeadLetters
	link *link
}

func (r remoteDeadList) Store(ctx context.Context, records []*core.DeadRecord) []error {
	err := r.link.call(ctx, deadStore, func() error {
		return errors.Join(r.DeadLetters.Store(ctx, records)...)
	})
	if err != nil {
		return slices.Repeat([]error{err}, len(records))
	}
	return nil
}
