package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// storeOutageDelay postpones a job whose handler has waited for the store in vain.
const storeOutageDelay = time.Second

// These are the values at which StoredCheckpoint.Returns starts. It is one more than the crashes that may count
// against the job, because 0 means that the broker's count stands.
const (
	returnsAfterYield    = 1 // The run has ended in order, so no crash counts.
	returnsAfterProgress = 2 // The run goes on, so its own crash would count.
)

var errNoStore = fmt.Errorf("wait for the checkpoint: there is no state store: %w", errors.ErrUnsupported)

// checkpointer holds the checkpoint of one delivery. A task has one only if its handler has used the
// checkpoint, or if the store may have one for it. It is safe for concurrent use.
//
// The task's job never changes once the stages have seen it. The settler adds the latest checkpoint to
// the envelope that it stores; see task.withCheckpoint.
type checkpointer struct {
	task *task // nil outside an engine

	// rewriting is held during a save in a transaction. It is taken before mu.
	rewriting sync.Mutex
	// decided is set if the run was abandoned and another goroutine decides the job. The worker's lock guards
	// the field, and that goroutine closes the channel.
	decided chan struct{}
	// yielded is set once a save has returned ErrYield to the handler.
	yielded atomic.Bool

	// mu is a leaf, except for the calls of the store, the entry and a ProgressKeeper that do not block.
	mu      sync.Mutex
	current Checkpoint
	// initial is the value with which the run has started.
	initial []byte
	// saves is the highest count that a save has used. It exceeds current.Saves after a save in a transaction.
	saves int64
	// returns is StoredCheckpoint.Returns. Unless it is 0, each resumed run adds one, because that run may crash.
	returns int
	// used is set once the handler has loaded or saved.
	used bool
	// storeIsRead is set if the store cannot have a later checkpoint, or has been asked for it.
	storeIsRead bool
	// restored is set if the run starts from the store's checkpoint, which the delivered body lacks.
	restored bool
	// inDoubt is set while the body at the broker may have a later checkpoint than current.
	inDoubt bool
	// keepsProgress is set once a ProgressKeeper has been called.
	keepsProgress bool
	// sealed is set once the run has ended.
	sealed bool
	entry  CheckpointEntry // nil until the first write
}

// useCheckpointer returns the task's checkpointer, and creates it if there is none.
func (t *task) useCheckpointer() *checkpointer {
	c := t.checkpointer.Load()
	if c != nil {
		return c
	}
	start := t.job.Checkpoint()
	c = &checkpointer{task: t, current: start, initial: start.Value, saves: start.Saves}
	// Several goroutines of a handler may get here at once, and all must use the same checkpointer.
	t.checkpointer.CompareAndSwap(nil, c)
	return t.checkpointer.Load()
}

// store returns nil if there is none.
func (c *checkpointer) store() CheckpointStore {
	if c.task == nil {
		return nil
	}
	return c.task.settings.checkpoints
}

func (c *checkpointer) latest() Checkpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

// Load reads the store even for a job that is not known to have run. A broker does not report every
// redelivery.
func (c *checkpointer) Load(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	c.used = true
	readsStore := !c.storeIsRead && c.store() != nil
	readsBroker := c.inDoubt
	c.mu.Unlock()
	if readsStore {
		stored := c.store().Read(ctx, []*Job{c.task.job}, false)
		c.restore(stored[0])
		c.takeOver()
	}
	if readsBroker {
		err := c.readCommitted(ctx, false)
		if err != nil {
			return nil, fmt.Errorf("load the checkpoint: %w", err)
		}
	}
	return c.latest().Value, nil
}

// restore starts from the store's checkpoint if that is the later one, and reports whether it is.
func (c *checkpointer) restore(stored StoredCheckpoint) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasRead := c.storeIsRead
	c.storeIsRead = true
	// The handler may have loaded or saved since, and a late answer must not replace what it works with.
	if wasRead {
		return false
	}
	c.returns = stored.Returns
	// The store is written in the background and may have been down, so it can be behind the envelope.
	if stored.Saves <= c.saves {
		return false
	}
	c.current = stored.Checkpoint
	c.initial = stored.Value
	c.saves = stored.Saves
	c.restored = true
	return true
}

// takeOver writes the checkpoint with which a resumed run starts, so that the store refuses earlier runs.
// If the store counts the job's crashes, it waits for that write, because the handler may crash at once.
func (c *checkpointer) takeOver() {
	c.mu.Lock()
	isResumed := c.current.Saves > 0 && c.isOpenLocked()
	storeCountsCrashes := isResumed && c.returns > 0
	if storeCountsCrashes {
		c.returns++
	}
	if isResumed {
		c.putLocked()
	}
	c.mu.Unlock()
	if storeCountsCrashes {
		// The store logs a failure, and repeats the write.
		_ = c.flush(context.Background())
	}
}

// markYield records that the job returns to its position without a crash. That counts as a save, because
// an entry is written only when its number of saves has grown.
func (c *checkpointer) markYield() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returns = returnsAfterYield
	c.saves++
	c.current.Saves = c.saves
	c.putLocked()
}

// isOpenLocked reports whether the handler may still change the checkpoint.
func (c *checkpointer) isOpenLocked() bool {
	if c.task == nil {
		return true
	}
	// A lost job may be running elsewhere already, and the checkpoint belongs to that run.
	return !c.sealed && c.task.phase() == phaseRunning && !c.task.isLost()
}

// putLocked hands the checkpoint to the store, which writes it in the background, so that a save does no I/O.
func (c *checkpointer) putLocked() {
	store := c.store()
	if store == nil {
		return
	}
	if c.entry == nil {
		c.entry = store.Open(c.describeLocked(c.task.ctx.run.started))
	}
	c.entry.Put(StoredCheckpoint{Checkpoint: c.current, Returns: c.returns})
}

func (c *checkpointer) describeLocked(started time.Time) CheckpointRun {
	t := c.task
	return CheckpointRun{Job: t.job, Started: started, Lost: t.delivery.Lost, Resumed: c.restored || t.job.Checkpoint().Saves > 0}
}

func (c *checkpointer) save(value []byte) error {
	t := c.task
	c.mu.Lock()
	saves, err := c.beginSaveLocked()
	if err == nil {
		c.forgiveCrashesLocked(value)
		c.current = Checkpoint{Value: value, Saves: saves}
		c.putLocked()
		c.keepProgressLocked()
	}
	c.mu.Unlock()
	if err != nil || t == nil {
		return err
	}
	t.noteCheckpoint(value)
	return t.afterSave()
}

// keepProgressLocked lets a source that loses the job requeue it with the latest checkpoint.
func (c *checkpointer) keepProgressLocked() {
	t := c.task
	if t == nil || c.keepsProgress {
		return
	}
	keeper, ok := t.delivery.Native.(ProgressKeeper)
	if !ok {
		return
	}
	c.keepsProgress = true
	job := t.jobAtBroker()
	keeper.KeepProgress(func() []byte {
		c.mu.Lock()
		latest, inDoubt := c.current, c.inDoubt
		c.mu.Unlock()
		// A transaction may have committed a later checkpoint, which this body would overwrite.
		if inDoubt {
			return nil
		}
		return job.WithCheckpoint(latest).Append(nil)
	})
}

// forgiveCrashesLocked takes the value of a save. A run that gets further than the one before shows that the
// job does not crash its host, so only the runs from this one on count.
func (c *checkpointer) forgiveCrashesLocked(value []byte) {
	t := c.task
	if t == nil || bytes.Equal(value, c.current.Value) {
		return
	}
	if t.forgivable || time.Since(t.ctx.run.started) >= longestIsolation {
		c.returns = returnsAfterProgress
	}
}

// beginSaveLocked returns the count of the next save.
func (c *checkpointer) beginSaveLocked() (int64, error) {
	if !c.isOpenLocked() {
		return 0, fmt.Errorf("save the checkpoint: %w", jobrun.ErrLost)
	}
	// The job continues from the checkpoint at which it has yielded. A handler that ignores the yield may
	// have skipped work since, so a later save must not count.
	if c.yielded.Load() {
		return 0, ErrYield
	}
	c.used = true
	// This save replaces whatever an earlier run has left in the store, so a load need not ask for that.
	c.storeIsRead = true
	c.saves++
	return c.saves, nil
}

// flush waits until the store has the latest save.
func (c *checkpointer) flush(ctx context.Context) error {
	if c.task != nil && c.store() == nil {
		return errNoStore
	}
	c.mu.Lock()
	entry := c.entry
	c.mu.Unlock()
	if entry == nil {
		return nil
	}
	err := entry.Flush(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("wait for the checkpoint: %w", err)
	if errors.Is(err, jobrun.ErrLost) || ctx.Err() != nil {
		return err
	}
	// An outage of the store is not the job's fault, so it costs neither an attempt nor a deferral.
	return postponement(storeOutageDelay, err)
}

// saveInTx rewrites the job at the broker in the handler's transaction. The engine cannot see whether that
// commits, so current stays as it is until readCommitted has asked the broker.
func (c *checkpointer) saveInTx(ctx context.Context, exec ExecFunc, value []byte) error {
	t := c.task
	rewriter, ok := t.delivery.Native.(TxRewriter)
	if !ok {
		return fmt.Errorf("save the checkpoint: the job's queue is not in a database: %w", errors.ErrUnsupported)
	}
	c.rewriting.Lock()
	defer c.rewriting.Unlock()
	c.mu.Lock()
	saves, err := c.beginSaveLocked()
	c.inDoubt = c.inDoubt || err == nil
	c.mu.Unlock()
	if errors.Is(err, ErrYield) {
		return fmt.Errorf("save the checkpoint: %w", abortAfterYield(ctx, exec))
	}
	if err != nil {
		return err
	}
	body := t.jobAtBroker().WithCheckpoint(Checkpoint{Value: value, Saves: saves}).Append(nil)
	err = rewriter.RewriteIn(ctx, exec, body)
	if err != nil {
		return fmt.Errorf("save the checkpoint: %w", err)
	}
	t.noteCheckpoint(value)
	return t.afterSave()
}

// readCommitted takes the checkpoint of the latest transaction that has committed, unless a plain save has
// followed it.
func (c *checkpointer) readCommitted(ctx context.Context, wait bool) error {
	body, err := c.task.delivery.Native.(TxRewriter).CommittedBody(ctx, wait)
	if err != nil {
		return err
	}
	var committed Checkpoint
	// Another program's message is no envelope until the first commit.
	job, _ := c.task.job.Format.Decode(body)
	if job != nil && !bytes.Equal(body, c.task.delivery.Body) {
		committed = job.Checkpoint()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// Without the wait, a transaction that is still open may commit after this read.
	if wait {
		c.inDoubt = false
	}
	if committed.Saves > c.current.Saves {
		c.current = committed
	}
	return nil
}

// checkpointState is what the engine needs to know about a delivery's checkpoint.
type checkpointState struct {
	latest Checkpoint
	// changed means that the delivered body lacks latest.
	changed bool
	// progressed means that the run has saved another value than the one it started with.
	progressed bool
	used       bool
	inDoubt    bool
}

// checkpointState is zero for a task without a checkpointer.
func (t *task) checkpointState() checkpointState {
	c := t.checkpointer.Load()
	if c == nil {
		return checkpointState{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return checkpointState{
		latest:     c.current,
		changed:    c.restored || c.current.Saves != t.job.Checkpoint().Saves,
		progressed: !bytes.Equal(c.current.Value, c.initial),
		used:       c.used,
		inDoubt:    c.inDoubt,
	}
}
