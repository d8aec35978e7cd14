package track

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/memstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/tracking"
)

const day = 24 * time.Hour

// rig is a tracker without workers on the virtual clock. Its tests play the part of the workers.
type rig struct {
	*fixture
	backend *watchedBackend
}

func withRig(t *testing.T, options tracking.Options, test func(*testing.T, *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(25 * 365 * day) // the clock starts in 2000, too early for plausible timestamps
		backend := &watchedBackend{Backend: tracking.NewMemoryStore(), calls: map[string]int{}}
		r := &rig{fixture: newFixture(t, backend, options), backend: backend}
		defer backend.before(nil)
		test(t, r)
	})
}

// watchedBackend counts calls by the name of their method, and can fail them.
type watchedBackend struct {
	recordstore.Backend

	mu       sync.Mutex
	calls    map[string]int
	hook     func(method string) error
	headroom func() (bytes int64, full bool, err error)
}

// before sets a function that runs before each call. Its error fails the call.
func (b *watchedBackend) before(hook func(method string) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hook = hook
}

// fail makes every call of the methods fail from now on, and no other.
func (b *watchedBackend) fail(methods ...string) {
	b.before(func(method string) error {
		if slices.Contains(methods, method) {
			return errDown
		}
		return nil
	})
}

func (b *watchedBackend) count(method string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.calls[method]
}

func (b *watchedBackend) setHeadroom(headroom func() (int64, bool, error)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.headroom = headroom
}

func watched[T any](b *watchedBackend, method string, call func() (T, error)) (none T, err error) {
	b.mu.Lock()
	b.calls[method]++
	hook := b.hook
	b.mu.Unlock()
	if hook != nil {
		if err := hook(method); err != nil {
			return none, err
		}
	}
	return call()
}

func (b *watchedBackend) Modify(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) error {
	_, err := watched(b, "Modify", func() (any, error) { return nil, b.Backend.Modify(ctx, ids, likelyNew, edit) })
	return err
}

func (b *watchedBackend) Read(ctx context.Context, id string) (jobrecord.Source, error) {
	return watched(b, "Read", func() (jobrecord.Source, error) { return b.Backend.Read(ctx, id) })
}

func (b *watchedBackend) Load(ctx context.Context, keys []string) (recordstore.Loaded, error) {
	return watched(b, "Load", func() (recordstore.Loaded, error) { return b.Backend.Load(ctx, keys) })
}

func (b *watchedBackend) Markers(ctx context.Context, ids []string) ([]string, error) {
	if len(ids) == 0 {
		return nil, errors.New("a lookup needs an id, as it does on Redis")
	}
	return watched(b, "Markers", func() ([]string, error) { return b.Backend.Markers(ctx, ids) })
}

func (b *watchedBackend) Scan(ctx context.Context, r recordstore.Range) ([]recordstore.Listed, error) {
	return watched(b, "Scan", func() ([]recordstore.Listed, error) { return b.Backend.Scan(ctx, r) })
}

func (b *watchedBackend) Headroom(ctx context.Context) (int64, bool, error) {
	b.mu.Lock()
	headroom := b.headroom
	b.mu.Unlock()
	if headroom == nil {
		return b.Backend.Headroom(ctx)
	}
	return headroom()
}

// foreignJob returns a job without an identity. meta has pairs of a name and a value.
func foreignJob(id string, meta ...any) *core.Job {
	job := newJob(id, "t", "{}")
	for i := 0; i < len(meta); i += 2 {
		_ = job.Meta.Set(meta[i].(string), meta[i+1])
	}
	return job
}

// newPublish is foreignJob with the identity that a tracked publisher gives it.
func (f *fixture) newPublish(id string, meta ...any) *core.Job {
	job := foreignJob(id, meta...)
	jobrecord.SetRevision(job, f.uniqueNow().UnixMicro())
	return job
}

// enqueue records the publish of a job to a process.
func (f *fixture) enqueue(process string, job *core.Job) *core.Job {
	f.t.Helper()
	f.Published(f.ctx, process, core.Outgoing{Job: job})
	testenv.Must(f.t, f.Flush(f.ctx))
	return job
}

// runUpdate returns what a worker reports about a new run of a job. An empty outcome is its start.
func (f *fixture) runUpdate(process string, job *core.Job, outcome core.Outcome) *update {
	now := f.uniqueNow()
	u := &update{Update: jobrecord.Update{Subject: f.subjectOf(f.siteOf(process), job), At: now, Ran: true, Attempt: jobrecord.Attempt{Number: job.Attempt, StartedAt: now, Version: 1}}}
	u.RunID = now.UnixMicro()
	if outcome != "" {
		u.Attempt.Outcome, u.Attempt.FinishedAt = outcome, now
	}
	if outcome == core.OutcomeRequeued {
		u.RunAt = now.Add(time.Hour)
	}
	return u
}

// ran records such a run.
func (f *fixture) ran(process string, job *core.Job, outcome core.Outcome) {
	f.t.Helper()
	f.send(f.runUpdate(process, job, outcome))
}

// succeeded records a successful run in the process p.
func (f *fixture) succeeded(job *core.Job, result string) {
	u := f.runUpdate("p", job, core.OutcomeSuccess)
	u.Result = json.RawMessage(result)
	f.send(u)
}

// wantDropped checks which of the messages a worker of p would drop.
func (f *fixture) wantDropped(jobs []*core.Job, want ...bool) {
	f.t.Helper()
	dropped, err := f.AreCancelled(f.ctx, "p", jobs)
	testenv.Must(f.t, err)
	equal(f.t, "dropped", dropped, want)
}

func (f *fixture) wantState(id string, want tracking.State) {
	f.t.Helper()
	equal(f.t, "state of "+id, f.get(id).State, want)
}

func (f *fixture) wantGone(id string) {
	f.t.Helper()
	_, err := f.Get(f.ctx, id)
	wantError(f.t, err, tracking.ErrNotFound)
}

// rewrite replaces the stored bytes of an entry and nothing else.
func (r *rig) rewrite(id string, encode func(*jobrecord.Entry) []byte) {
	n, err := r.store.read(r.ctx, id)
	testenv.Must(r.t, err)
	r.backend.Backend.(*memstore.Store).Overwrite(id, encode(n))
}

// downgrade stores a record in the base layout alone.
func (r *rig) downgrade(id string) {
	r.rewrite(id, func(n *jobrecord.Entry) []byte {
		return codec.Encode(nil, &n.Records[0].Record, jobrecord.RecordLayout)
	})
}

// releasingHost collects what the tracker releases.
type releasingHost struct {
	placesHost

	mu      sync.Mutex
	keys    []string // as process/key
	waiting []string // the ids of the jobs that were waiting
	err     error    // fails the release of every key
}

func (h *releasingHost) Release(_ context.Context, jobs []*jobrecord.Cancellation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, job := range jobs {
		if job.WasWaiting {
			h.waiting = append(h.waiting, job.ID)
		}
		for _, key := range job.Keys {
			job.KeyErr = cmp.Or(job.KeyErr, h.err)
			if h.err == nil {
				h.keys = append(h.keys, key.Process+"/"+key.Key)
			}
		}
	}
}

func (f *fixture) watchKeys() *releasingHost {
	host := &releasingHost{placesHost: placesHost{f.host.get()}}
	f.host.set(host)
	return host
}

// publishThrough passes jobs through the extension of p to a broker that confirms them.
func (f *fixture) publishThrough(jobs ...*core.Job) {
	var outgoing []core.Outgoing
	for _, job := range jobs {
		outgoing = append(outgoing, core.Outgoing{Job: job})
	}
	confirm := func(context.Context, []core.Outgoing) []error { return nil }
	f.Extension("p").Publish(confirm)(f.ctx, outgoing)
}

// maintainAt is a whole round of maintenance at another time.
func (f *fixture) maintainAt(now time.Time) {
	if _, err := f.handleDue(f.ctx, now); err == nil {
		f.expireRecords(f.ctx, now)
	}
}
