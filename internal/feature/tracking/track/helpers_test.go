package track

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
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
	t   *testing.T
	ctx context.Context
	log *messageLog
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
	f := &fixture{Tracker: New(store, options), t: t, ctx: t.Context(), log: log}
	t.Cleanup(func() { testenv.Must(t, f.Close(context.Background())) })
	return f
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
