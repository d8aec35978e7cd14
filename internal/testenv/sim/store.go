package sim

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv/luastore"
)

// ErrInjected is the error of a call that a fault has ended.
var ErrInjected = errors.New("injected")

// data is a table.Memory, or a luastore.Store in place of Redis.
type data interface {
	// Snapshot prints the keys or rows that have not expired.
	Snapshot() map[string]string
	// Backup returns a function that puts the current data back.
	Backup() (restore func())
	// SetClockOffset makes the store's clock differ from the host's.
	SetClockOffset(ahead time.Duration)
}

// Store is a connection to a state store in memory, with a switch for each fault.
type Store struct {
	data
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
// A transaction on tables has no calls.
type Interceptor func(ctx context.Context, calls []state.Call, apply func() error) error

// NewStore returns NewScriptStore, or with CONSUMER_TEST_STATE=tables NewTableStore.
func NewStore() *Store {
	if os.Getenv("CONSUMER_TEST_STATE") == "tables" {
		return NewTableStore()
	}
	return NewScriptStore()
}

// NewScriptStore returns a connection to a new, empty store that runs the scripts for Redis.
func NewScriptStore() *Store { return &Store{data: luastore.New()} }

// NewTableStore returns a connection to a new, empty store that runs the rules for PostgreSQL and memory.
func NewTableStore() *Store { return &Store{data: new(table.Memory)} }

// Connect returns another connection to the same data, with its own faults and count.
func (s *Store) Connect() *Store { return &Store{data: s.data} }

// Intercept replaces the interceptor, for a fault that has no switch. nil removes it.
func (s *Store) Intercept(interceptor Interceptor) { s.interceptor.Store(&interceptor) }

// Tables serves state.TablesOf.
func (s *Store) Tables() table.DB {
	_, hasTables := s.data.(table.DB)
	if !hasTables {
		return nil
	}
	return s
}

// Close implements state.Backend.
func (*Store) Close() error { return nil }

// Transact implements table.DB.
func (s *Store) Transact(ctx context.Context, rules func(*table.Tx)) error {
	return s.send(ctx, nil, func() error { return s.data.(table.DB).Transact(ctx, rules) })
}

// Run implements state.ScriptRunner.
func (s *Store) Run(ctx context.Context, script *state.Script, calls []state.Call) (replies []string, err error) {
	err = s.send(ctx, calls, func() (err error) {
		replies, err = s.data.(state.ScriptRunner).Run(ctx, script, calls)
		return err
	})
	return replies, err
}

func (s *Store) send(ctx context.Context, calls []state.Call, apply func() error) error {
	time.Sleep(s.Latency)
	s.Calls.Add(1)
	if s.Hangs.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	if s.Down.Load() {
		return ErrInjected
	}
	if s.Resends.Load() {
		_ = apply()
	}
	err := s.intercept(ctx, calls, apply)
	time.Sleep(s.Latency)
	if err == nil && s.LosesReplies.Load() {
		return ErrInjected
	}
	return err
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
