package drivertest

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// checkpointCases cover one rule: however a job comes back, its next run starts from its checkpoint. Either
// the body has that, or Delivery.Found or Delivery.Returned makes the engine ask the store.
func checkpointCases() []testCase {
	return []testCase{
		checkpointCase("a retry", nil, func(*kit, *worker) {}),
		checkpointCase("a shutdown", nil, func(_ *kit, w *worker) { w.stop() }),
		checkpointCase("a forced shutdown", nil, func(_ *kit, w *worker) { w.abort() }),
		checkpointCase("a crash", nil, func(_ *kit, w *worker) { w.crash() }),
		checkpointCase("a cut connection", harnessIs[Cutter], func(k *kit, w *worker) { k.h.(Cutter).Cut(k, w.d) }),
		checkpointCase("an expired lease", harnessIs[Expirer], func(k *kit, w *worker) { k.h.(Expirer).Expire(k, w.d) }),
		checkpointCase("an outage", harnessIs[Outage], func(k *kit, w *worker) {
			k.h.(Outage).Down(k, w.d)
			k.await("the worker notices the outage", k.limits.Patience, func() bool { return !w.e.Status().Ready })
			k.h.(Outage).Up(k, w.d)
		}),
	}
}

// checkpointCase leaves out the drivers that do not know of redeliveries. needs may be nil.
func checkpointCase(cause string, needs func(powers) bool, interrupt func(*kit, *worker)) testCase {
	return testCase{
		Name:  "a checkpoint survives " + cause,
		needs: func(p powers) bool { return countsCrashes(p) && (needs == nil || needs(p)) },
		run:   func(k *kit) { checkpointSurvives(k, interrupt) },
	}
}

func checkpointSurvives(k *kit, interrupt func(*kit, *worker)) {
	const saved = "500"
	var hasSaved atomic.Bool
	interrupted := make(chan struct{})
	hs := handlers{"kit.job": func(ctx context.Context, j *core.Job) error {
		if hasSaved.Load() {
			// An HTTP handler or a command gets this value. Unlike a load, it does not ask the store again.
			start := core.WithCurrentCheckpoint(ctx, j).Checkpoint().Value
			if string(start) != saved {
				k.Errorf("the job has continued from the checkpoint %q, want %s", start, saved)
			}
			return nil
		}
		err := jobrun.SaveCheckpoint(ctx, []byte(saved))
		if err != nil {
			return err
		}
		hasSaved.Store(true)
		if !notify.Wait(ctx, interrupted) {
			return context.Cause(ctx)
		}
		// A worker that is stopping yields here.
		return cmp.Or(jobrun.SaveCheckpoint(ctx, []byte(saved)), errBusy)
	}}
	store := &oneCheckpoint{}
	withStore := func(c *core.EngineConfig) { c.Extensions = []core.Extension{{Checkpoints: store}} }
	k.publish(k.open(), k.job("job", "kit.job"))
	w := k.start(hs, withStore)
	k.await("the job has saved a checkpoint", k.limits.Recovery+k.limits.Patience, hasSaved.Load)
	interrupt(k, w)
	close(interrupted)
	if w.running.Err() != nil {
		w.join()
		k.start(hs, withStore)
	}
	k.awaitFinished(k.limits.Recovery + 2*k.limits.Patience)
}

// oneCheckpoint is the store, and the entry, of a case with one job.
type oneCheckpoint struct {
	mu     sync.Mutex
	stored core.StoredCheckpoint
}

func (c *oneCheckpoint) Read(_ context.Context, jobs []*core.Job, _ bool) []core.StoredCheckpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Repeat([]core.StoredCheckpoint{c.stored}, len(jobs))
}

func (c *oneCheckpoint) Put(stored core.StoredCheckpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stored = stored
}

func (c *oneCheckpoint) Open(core.CheckpointRun) core.CheckpointEntry { return c }
func (*oneCheckpoint) IsShared() bool                                 { return true }
func (*oneCheckpoint) Flush(context.Context) error                    { return nil }
func (*oneCheckpoint) Close(jobrun.CheckpointEnd)                     {}
