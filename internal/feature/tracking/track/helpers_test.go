package track

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

func equal[T any](t testing.TB, name string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s = %v, want %v", name, got, want)
	}
}

func wantError(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("error = %v, want %v", got, want)
	}
}

// fixture is a tracker with shortcuts that fail the test.
type fixture struct {
	*Tracker
	*Recorder
	*Queries
	*Actions
	*Retention
	// These are in several parts.
	store   entryStore
	options tracking.Options
	rules   *jobrecord.Rules
	health  *health
	space   *space
	host    *changingHost

	t   *testing.T
	ctx context.Context
	log *messageLog
	// release lets the loops end.
	release func()
}

// messageLog is a slog.Handler that counts each message.
type messageLog struct {
	slog.Handler
	mu     sync.Mutex
	counts map[string]int
}

func (l *messageLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (*messageLog) Enabled(context.Context, slog.Level) bool { return true }

func (l *messageLog) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[r.Message]++
	return nil
}

func (f *fixture) logged(message string) int {
	f.log.mu.Lock()
	defer f.log.mu.Unlock()
	return f.log.counts[message]
}

func newFixture(t *testing.T, store tracking.Store, options tracking.Options) *fixture {
	log := &messageLog{Handler: slog.DiscardHandler, counts: map[string]int{}}
	options.Logger = slog.New(log)
	host := &changingHost{}
	host.set(noHost{})
	f := fixtureOf(New(store, options, host))
	f.host, f.t, f.ctx, f.log = host, t, t.Context(), log
	f.release = f.KeepRunning()
	f.Tracker.background.keepAwake()
	t.Cleanup(func() {
		f.release()
		testenv.Must(t, f.Drain(context.Background()))
		f.Close()
	})
	return f
}

func fixtureOf(t *Tracker) *fixture {
	return &fixture{
		Tracker: t, Recorder: t.Recorder, Queries: t.Queries, Actions: t.Actions, Retention: t.Retention,
		store: t.store, options: t.Recorder.options, rules: t.Recorder.rules, health: t.health, space: t.Recorder.space,
	}
}

// In returns the view of one process.
func (f *fixture) In(process string) *fixture {
	view := *f
	view.Queries = f.Queries.In(process)
	view.Actions = f.Actions.In(process)
	return &view
}

// changingHost lets a test replace the host of a tracker.
type changingHost struct {
	current atomic.Pointer[jobrecord.Host]
}

func (h *changingHost) set(host jobrecord.Host)               { h.current.Store(&host) }
func (h *changingHost) get() jobrecord.Host                   { return *h.current.Load() }
func (h *changingHost) Locate(process string) jobrecord.Place { return h.get().Locate(process) }
func (h *changingHost) WantsNotices(process string) bool      { return h.get().WantsNotices(process) }
func (h *changingHost) Release(ctx context.Context, jobs []*jobrecord.Cancellation) {
	h.get().Release(ctx, jobs)
}

func (h *changingHost) HeldIDs(ctx context.Context, process string) (map[string]bool, error) {
	return h.get().HeldIDs(ctx, process)
}

// Republish takes one job through the steps of a Republication.
func (f *fixture) Republish(ctx context.Context, id string, publish func(context.Context, tracking.Job, *core.Job) error) error {
	locked, err := f.Lock(ctx, id)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(ctx, locked.Deadline)
	defer cancel()
	return locked.FinishOne(ctx, publish(ctx, locked.Replacements[0].Current, locked.Replacements[0].Next))
}

// RepublishAll is Republish for selected jobs.
func (f *fixture) RepublishAll(ctx context.Context, refs []Ref, publish func(context.Context, []Replacement) []error) ([]error, error) {
	locked, err := f.LockAll(ctx, refs)
	if err != nil {
		return slices.Repeat([]error{err}, len(refs)), err
	}
	if len(locked.Replacements) == 0 {
		return locked.Finish(ctx, nil)
	}
	return locked.Finish(ctx, publish(ctx, locked.Replacements))
}

// Remove takes one job through the steps of a Removal.
func (f *fixture) Remove(ctx context.Context, id string) error {
	return f.forEachSubscriber(ctx, id, func(a *Actions, ctx context.Context, id string) error {
		ref, err := a.RefOf(ctx, id)
		if err != nil {
			return err
		}
		return oneError(f.RemoveAll(ctx, []Ref{ref}))
	})
}

// RemoveAll is Remove for selected jobs.
func (f *fixture) RemoveAll(ctx context.Context, refs []Ref) ([]error, error) {
	removal, err := f.BeginRemoval(ctx, refs)
	if err != nil {
		return slices.Repeat([]error{err}, len(refs)), err
	}
	return removal.Finish(ctx)
}

func newJob(id, jobType, payload string) *core.Job {
	return &core.Job{V: 1, ID: id, Type: jobType, Payload: []byte(payload), Attempt: 1, MaxAttempts: 3, CreatedAt: 1_700_000_000}
}

func (f *fixture) get(id string) tracking.Job {
	f.t.Helper()
	job, err := f.Get(f.ctx, id)
	testenv.Must(f.t, err)
	return job
}

func (f *fixture) ids(q tracking.Query) (ids []string, next string) {
	f.t.Helper()
	page, err := f.List(f.ctx, q)
	testenv.Must(f.t, err)
	for _, job := range page.Jobs {
		ids = append(ids, job.ID)
	}
	return ids, page.Next
}

func (f *fixture) logTexts(id string) (texts []string) {
	f.t.Helper()
	lines, err := f.Logs(f.ctx, id)
	testenv.Must(f.t, err)
	for _, line := range lines {
		texts = append(texts, line.Text)
	}
	return texts
}

func (f *fixture) subscribe(filter tracking.EventFilter) <-chan tracking.Event {
	f.t.Helper()
	events, err := f.Subscribe(f.ctx, filter)
	testenv.Must(f.t, err)
	return events
}

// expect reads one event per name and returns the last.
func (f *fixture) expect(events <-chan tracking.Event, names ...tracking.EventName) (event tracking.Event) {
	f.t.Helper()
	for _, name := range names {
		select {
		case event = <-events:
			equal(f.t, "event", event.Name, name)
		case <-time.After(time.Minute):
			f.t.Fatalf("no %s event", name)
		}
	}
	return event
}

func outcomes(job tracking.Job) (all []core.Outcome) {
	for _, a := range job.Attempts {
		all = append(all, a.Outcome)
	}
	return all
}

func (f *fixture) resolve(id string) Resolved {
	f.t.Helper()
	job, err := f.Resolve(f.ctx, id)
	testenv.Must(f.t, err)
	return job
}
