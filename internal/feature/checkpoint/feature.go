// Package checkpoint keeps the checkpoints of unfinished jobs in the state store, so that they survive a
// crash. At any other end of a run, the engine puts the checkpoint into the job's envelope.
//
// A save only replaces a value in memory. The saver stores the latest values of all runs once a second,
// and deletes those of the jobs that have ended.
package checkpoint

import (
	"context"
	"encoding/json"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		State() (*state.Store, error)
		Writer() *writer.Writer
	}
}

// Feature keeps the checkpoints of a program in its state store.
type Feature struct {
	Deps
	// Reads have their own health. Jobs return right after an outage, when a write may just have timed out.
	reads, writes *sharedStore
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	return &Feature{Deps: deps, reads: &sharedStore{Deps: deps}, writes: &sharedStore{Deps: deps}}
}

// Attachment gives every process the state store for its checkpoints, if there is one.
func (f *Feature) Attachment() host.Attachment {
	w := newSaver(f.Stores.Writer(), f.writes.open, f.Logger())
	extend := func(p *config.Process) core.Extension {
		cfg := f.StateConfig().State
		if cfg == nil {
			return core.Extension{}
		}
		return core.Extension{Checkpoints: &processStore{reads: f.reads, saver: w, process: p.Name, isShared: cfg.Transport != ""}}
	}
	return host.Attachment{Name: "checkpoint", Changes: f.reads.answerChange, Extend: extend}
}

// Stored returns the checkpoint that the store has for a job of a process, for display. found is false if
// there is none, or if the store does not answer.
func (f *Feature) Stored(ctx context.Context, process string, job *core.Job) (value json.RawMessage, found bool) {
	if f.StateConfig().State == nil {
		return nil, false
	}
	records, err := f.reads.read(ctx, []string{keyOf(process, job)})
	if err != nil {
		return nil, false
	}
	return records[0].Value, records[0].Saves > 0
}

// sharedStore opens the store on first use, because most clients never need it.
type sharedStore struct {
	Deps

	mu    sync.Mutex
	store store
}

// open returns a store with its own health, so that its errors delay no other feature.
func (s *sharedStore) open() (store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store != nil {
		return s.store, nil
	}
	shared, err := s.Stores.State()
	if err != nil {
		return nil, err
	}
	s.store = storeOn(shared.Quiet())
	return s.store, nil
}

// read fails at once if another read has just timed out.
func (s *sharedStore) read(ctx context.Context, keys []string) ([]record, error) {
	st, err := s.open()
	if err != nil {
		return nil, err
	}
	err = st.Responsive()
	if err != nil {
		return nil, err
	}
	return st.read(ctx, keys)
}

// processStore is the store as one process sees it.
type processStore struct {
	reads    *sharedStore
	saver    *saver
	process  string
	isShared bool
}

var _ core.CheckpointStore = (*processStore)(nil)

// IsShared implements core.CheckpointStore.
func (p *processStore) IsShared() bool { return p.isShared }

// Read implements core.CheckpointStore.
func (p *processStore) Read(ctx context.Context, jobs []*core.Job, returned bool) []core.StoredCheckpoint {
	keys := slicex.Map(jobs, func(job *core.Job) string { return keyOf(p.process, job) })
	records, err := p.reads.read(ctx, keys)
	p.saver.observe(ctx, err)
	checkpoints := make([]core.StoredCheckpoint, len(jobs))
	for i, r := range records {
		if belongsTo(r, jobs[i], returned) {
			checkpoints[i] = r.StoredCheckpoint
		}
	}
	return checkpoints
}

// Open implements core.CheckpointStore.
func (p *processStore) Open(run core.CheckpointRun) core.CheckpointEntry {
	return &entry{
		saver: p.saver, key: keyOf(p.process, run.Job), created: createdOf(run.Job),
		owner: state.NewOwner(), started: run.Started, lost: run.Lost, mayExist: run.Resumed,
	}
}
