// Package state is the store that hosts share: its connection, batching, health and leases. Each
// feature brings its scripts for Redis, and its rules on tables for PostgreSQL and memory.
package state

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/state/keeper"
	"github.com/goconsumer/consumer/internal/state/storehealth"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// callTimeout bounds one batch.
const callTimeout = 2 * time.Second

// probeInterval is a little less than the interval at which an idle engine checks its stages.
const probeInterval = 1900 * time.Millisecond

const checkKey = "{check}"

// maxDeclarations bounds how often one call is repeated with more keys.
const maxDeclarations = 8

var (
	checkScript = LoadScript(sources, "check")
	clockScript = LoadScript(sources, "clock")
)

// Backend keeps the data. It has tables, or it is a ScriptRunner. Drivers return this type, so it names neither; see
// "Weight" in DESIGN.md.
type Backend interface {
	Close() error
}

// TablesOf returns nil for a backend without tables.
func TablesOf(b Backend) table.DB {
	if owner, ok := b.(interface{ Tables() table.DB }); ok {
		return owner.Tables()
	}
	return nil
}

// ScriptRunner runs scripts. Each call is atomic and uses the backend's clock; a batch is not
// atomic. After an error, any of the calls may have been applied.
type ScriptRunner interface {
	Run(ctx context.Context, script *Script, calls []Call) (replies []string, err error)
}

// Call applies a script to one key. All calls of a batch have the same Shared, and the same number
// of Args. A call has at most MaxArguments keys and arguments.
type Call struct {
	Key  string
	Keys []string // suffixes of Key for the keys that this call needs beyond those of its script
	Args []string
	// Shared are arguments that are sent once for a batch.
	Shared []string
}

// Store adds health and leases to a Backend. It is safe for concurrent use.
type Store struct {
	claimStore
	writeerr.Reporter
	*common
	scripts ScriptRunner // either this or tables is set
	tables  table.DB
	name    string // prefix of its log events
	isRoot  bool   // it is not from Separate or Quiet
	log     *slog.Logger
	Leases  *Leases

	health     storehealth.Status
	outage     warn.Outage
	unrecorded warn.Outage  // It counts the outcomes that Commit leaves to the writer.
	refusing   atomic.Bool  // the last call got an error reply
	probing    atomic.Bool  // see Up
	probedAt   atomic.Int64 // Unix milliseconds; see Probe

	mu         sync.Mutex
	timedOutAt time.Time // zero unless the last call timed out
}

// common is shared by the stores on one backend.
type common struct {
	backend Backend
	keeper  *keeper.Keeper
	grace   *grace
	writer  *writer.Writer
	poll    frequentPoll
	// isSilent means that the latest call of any of the stores got no answer.
	isSilent atomic.Bool
}

// New takes over a backend. It does not contact the server.
func New(backend Backend, log *slog.Logger) *Store { return NewWithWriter(backend, writer.New(), log) }

// NewWithWriter also takes over a writer, for features that need that before the store is open.
func NewWithWriter(backend Backend, w *writer.Writer, log *slog.Logger) *Store {
	k := keeper.New(ForRenewal(context.Background()))
	s := newStore(&common{backend: backend, keeper: k, grace: newGrace(k), writer: w}, "state", log)
	s.isRoot = true
	return s
}

func newStore(c *common, name string, log *slog.Logger) *Store {
	s := &Store{common: c, tables: TablesOf(c.backend), name: name, log: log}
	s.Leases = newLeases(s)
	if s.HasTables() {
		s.claimStore = claimTables{s}
	} else {
		s.scripts = c.backend.(ScriptRunner)
		s.claimStore = claimScripts{s}
	}
	return s
}

// Separate returns a store on the same backend that has its own health, so that its errors
// never delay a job. It logs outages as NAME.unavailable and needs no closing.
func (s *Store) Separate(name string) *Store { return newStore(s.common, name, s.log) }

// Quiet is Separate for calls whose errors are not worth a log line.
func (s *Store) Quiet() *Store {
	return newStore(s.common, "state", slog.New(slog.DiscardHandler))
}

// NewMemoryBackend returns an empty backend for one OS process.
func NewMemoryBackend() Backend { return OnTables(new(table.Memory)) }

// NewMemory returns a store for one OS process.
func NewMemory() *Store { return New(NewMemoryBackend(), slog.Default()) }

// Run applies a script to each call's key, in one round trip, and returns the replies in order. A
// reply that is a list adds all its elements. Errors match core.ErrUnavailable.
func (s *Store) Run(ctx context.Context, script *Script, calls ...Call) ([]string, error) {
	switch len(calls) {
	case 0:
		return nil, nil
	case 1:
		replies, _, err := s.RunDeclaring(ctx, script, calls[0])
		return replies, err
	}
	return s.send(ctx, script, calls)
}

// RunDeclaring is Run for one call, whose script may ask for more keys. It also returns those, as
// suffixes, so that later calls can declare them at once.
func (s *Store) RunDeclaring(ctx context.Context, script *Script, call Call) (replies, added []string, err error) {
	for range maxDeclarations {
		replies, err = s.send(ctx, script, []Call{call})
		if len(replies) == 0 || replies[0] != UndeclaredMarker {
			return replies, added, err
		}
		added = append(added, replies[1:]...)
		call.Keys = slices.Concat(call.Keys, replies[1:])
	}
	return nil, added, storeError{errors.New("the data changed during each of several tries")}
}

func (s *Store) send(ctx context.Context, script *Script, calls []Call) (replies []string, err error) {
	if s.HasTables() {
		return nil, storeError{errors.New("only Redis runs scripts")}
	}
	err = s.call(ctx, func(ctx context.Context) (err error) {
		replies, err = s.scripts.Run(ctx, script, calls)
		return err
	})
	if err != nil {
		return nil, err
	}
	return replies, nil
}

// call limits the time of a request to the backend, and records its outcome in the store's health.
func (s *Store) call(ctx context.Context, request func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout+extraTime(ctx))
	defer cancel()
	began := time.Now()
	err := request(limited)
	if hasMetLock(ctx, err) {
		return storeError{err}
	}
	status := err
	if err == nil && s.refusing.Load() {
		// A full, read-only or restricted server still accepts calls that store nothing.
		status = s.checkRecovery(limited)
	}
	if !wait.HasEnded(ctx) {
		s.observe(status)
		writeerr.Report(s, writeerr.Store, status)
		// The error reply to another store may concern only that store's data.
		if s.isRoot || !isErrorReply(status) {
			s.grace.observe(&s.grace.calls, began, status)
		}
	}
	if err != nil {
		return storeError{err}
	}
	return nil
}

func (s *Store) checkRecovery(ctx context.Context) error {
	if err := s.CheckACL(ctx); err != nil {
		return err
	}
	return s.tryWrite(ctx)
}

// tryWrite needs a server that accepts writes, but leaves no data.
func (s *Store) tryWrite(ctx context.Context) error {
	if s.HasTables() {
		return s.tables.Transact(ctx, func(tx *table.Tx) { keyRows.Delete(tx, keyRow{Key: checkKey}) })
	}
	_, err := s.scripts.Run(ctx, checkScript, []Call{{Key: checkKey}})
	return err
}

type storeError struct{ cause error }

func (e storeError) Error() string   { return "state store: " + mask.URL(e.cause.Error()) }
func (e storeError) Unwrap() []error { return []error{e.cause, core.ErrUnavailable} }

// IsStoreError reports whether a call of a store has failed with err.
func IsStoreError(err error) bool {
	_, isOwn := errors.AsType[storeError](err)
	return isOwn
}

// observe records the result of a call, and logs an outage.
func (s *Store) observe(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusing.Store(isErrorReply(err))
	s.isSilent.Store(err != nil && !isErrorReply(err))
	s.timedOutAt = time.Time{}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		s.timedOutAt = time.Now()
	}
	s.health.Observe(err, time.Now())
	if err != nil {
		s.outage.Failed(s.log).Error(s.name+".unavailable", "error", mask.URL(err.Error()))
		return
	}
	s.outage.Ended(s.log).Info(s.name + ".available")
}

// Outage reports whether the last call failed, and for how long calls have been failing.
func (s *Store) Outage() (age time.Duration, down bool) {
	return s.health.Outage(), s.health.Down()
}

// IsAvailable is false during an Outage, and also while the server leaves the calls of Separate stores unanswered.
// A host without limits or keys may make no others.
func (s *Store) IsAvailable() bool { return !s.health.Down() && !s.isSilent.Load() }

// Up reports whether the last call succeeded. If not, it checks the store in the background, for
// callers that must not wait for a call that hangs.
func (s *Store) Up(ctx context.Context) bool {
	down := s.health.Down()
	if down && s.probing.CompareAndSwap(false, true) {
		go func() {
			defer s.probing.Store(false)
			_ = s.Check(context.WithoutCancel(ctx)) // updates Outage
		}()
	}
	return !down
}

// Responsive returns an error if a call has just timed out, for callers that must fail fast.
func (s *Store) Responsive() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.timedOutAt) < callTimeout {
		return storeError{fmt.Errorf("no reply within %s", callTimeout)}
	}
	return nil
}

// Check tries a write, and leaves no data behind.
func (s *Store) Check(ctx context.Context) error { return s.call(ctx, s.tryWrite) }

// Probe is Check for idle engines. While the store is up, they share one call in each probeInterval.
func (s *Store) Probe(ctx context.Context) error {
	now, last := time.Now().UnixMilli(), s.probedAt.Load()
	if s.health.Down() || (now-last >= probeInterval.Milliseconds() && s.probedAt.CompareAndSwap(last, now)) {
		return s.Check(ctx)
	}
	return nil
}

// Now returns the time on the store's clock.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	if s.HasTables() {
		return Query(ctx, s, (*table.Tx).Now)
	}
	replies, err := s.Run(ctx, clockScript, Call{Key: checkKey})
	if err != nil {
		return time.Time{}, err
	}
	return time.UnixMicro(parseInt(replies[0])), nil
}

// Close is Drain that also closes the backend.
func (s *Store) Close(ctx context.Context) error { return errors.Join(s.Drain(ctx), s.backend.Close()) }

// Drain ends the renewals for good, and makes the last writes. The store stays usable, and Drain can be called again.
func (s *Store) Drain(ctx context.Context) error {
	s.grace.close()
	defer context.AfterFunc(ctx, s.keeper.Close)()
	s.Leases.renewal.End()
	s.keeper.Close()
	return s.writer.Close(ctx)
}

// parseInt returns 0 for the empty value of a missing key.
func parseInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
