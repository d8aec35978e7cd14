package sim

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// ErrInjected is the error of a call that a fault has ended.
var ErrInjected = errors.New("injected")

// Store is a connection to a state store in memory, with a switch for each fault.
type Store struct {
	*state.Memory
	// Latency is the time that a call takes in each direction. Set it before the first call.
	Latency time.Duration
	// Calls counts the batches, including those that fail.
	Calls atomic.Int64

	Down         atomic.Bool // calls fail and have no effect
	Hangs        atomic.Bool // calls wait until their context ends
	LosesReplies atomic.Bool // calls have their effect and then fail
	Resends      atomic.Bool // calls run twice, as after a lost reply on a Cluster

	interceptor atomic.Pointer[Interceptor]
}

// Interceptor runs in place of a batch that has reached the store. It may call apply any number
// of times. The caller gets the replies of the last one, unless the interceptor returns an error.
type Interceptor func(ctx context.Context, calls []state.Call, apply func() error) error

// NewStore returns a connection to a new, empty store.
func NewStore() *Store { return &Store{Memory: state.NewMemoryBackend()} }

// Connect returns another connection to the same data, with its own faults and count.
func (s *Store) Connect() *Store { return &Store{Memory: s.Memory} }

// Intercept replaces the interceptor, for a fault that has no switch. nil removes it.
func (s *Store) Intercept(interceptor Interceptor) { s.interceptor.Store(&interceptor) }

// Run implements state.Backend.
func (s *Store) Run(ctx context.Context, script *state.Script, calls []state.Call) (replies []string, err error) {
	time.Sleep(s.Latency)
	s.Calls.Add(1)
	if s.Hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if s.Down.Load() {
		return nil, ErrInjected
	}
	apply := func() (err error) {
		replies, err = s.Memory.Run(ctx, script, calls)
		return err
	}
	if s.Resends.Load() {
		_ = apply()
	}
	err = s.intercept(ctx, calls, apply)
	time.Sleep(s.Latency)
	switch {
	case err != nil:
		return nil, err
	case s.LosesReplies.Load():
		return nil, ErrInjected
	}
	return replies, nil
}

func (s *Store) intercept(ctx context.Context, calls []state.Call, apply func() error) error {
	interceptor := s.interceptor.Load()
	if interceptor == nil || *interceptor == nil {
		return apply()
	}
	return (*interceptor)(ctx, calls, apply)
}

// FailCall makes the nth batch from now fail without an effect, counting from 1. failed reports
// whether that has happened.
func (s *Store) FailCall(n int) (failed func() bool) {
	var seen atomic.Int64
	s.Intercept(func(_ context.Context, _ []state.Call, apply func() error) error {
		if seen.Add(1) == int64(n) {
			return ErrInjected
		}
		return apply()
	})
	return func() bool { return seen.Load() >= int64(n) }
}
