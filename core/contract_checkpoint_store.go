package core

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// CheckpointStore keeps the checkpoints of one process outside their envelopes, so that they survive a
// crash. It must be safe for concurrent use.
type CheckpointStore interface {
	// Read returns the stored checkpoint of each job, which is zero if there is none or the store is
	// down. It limits its own run time. returned means that the jobs are known to have been delivered before.
	Read(ctx context.Context, jobs []*Job, returned bool) []StoredCheckpoint
	// Open returns the entry to which a run writes. It must not block.
	Open(CheckpointRun) CheckpointEntry
	// IsShared reports whether other OS processes can read the checkpoints.
	IsShared() bool
}

// StoredCheckpoint is what a CheckpointStore keeps for a job.
type StoredCheckpoint struct {
	Checkpoint
	// Returns corrects the broker's crash count: at most Returns-1 crashes count against the job. With 0, the
	// broker's count stands. A yield with Settlement.KeepPosition, which a broker may take for a crash, sets it to 1.
	// Progress that clears a suspicion sets it to 2, because that run may still crash. Each later run adds one.
	Returns int
}

// CheckpointRun describes the run that writes a CheckpointEntry.
type CheckpointRun struct {
	Job *Job
	// Started orders the runs of a job. The store refuses a run's writes once a later one has written.
	Started time.Time
	// Lost is Delivery.Lost.
	Lost <-chan struct{}
	// Resumed means that an earlier run may have written the entry.
	Resumed bool
}

// CheckpointEntry is one run's access to the stored checkpoint of its job.
type CheckpointEntry interface {
	// Put has the checkpoint written soon. It must not block.
	Put(StoredCheckpoint)
	// Flush writes the checkpoint of the latest Put now. It returns jobrun.ErrLost if the store refuses that.
	Flush(context.Context) error
	// Close is called when the delivery has left the engine. It must not block.
	Close(jobrun.CheckpointEnd)
}

// HoldLimiter may be implemented by Delivery.Native if the broker takes a message back after some time.
type HoldLimiter interface {
	// MustYield reports whether the job should return to the broker at its next checkpoint.
	MustYield() bool
}

// Republisher may be implemented by Delivery.Native if the driver changes a body only by publishing a
// copy, which loses the message's position. See Settlement.KeepPosition.
type Republisher interface {
	// CanRepublish is false if even a retry keeps its position. See Settlement.Checkpoint.
	CanRepublish() bool
}

// CheckpointKeeper is implemented by a Republisher that cannot always republish. The engine asks it if Delivery.Attempt is set.
type CheckpointKeeper interface {
	// KeptCheckpoint returns the latest Settlement.Checkpoint of the message, or nil.
	KeptCheckpoint() *Checkpoint
}

// ProgressKeeper may be implemented by Delivery.Native if the source requeues the messages that it has lost
// without counting a crash. Their next runs would not know that a store has a checkpoint.
type ProgressKeeper interface {
	// KeepProgress is called at a run's first save, and must not block. If the source requeues the message
	// without a settlement, it stores the result of body, unless that is nil. Any goroutine may call body.
	KeepProgress(body func() []byte)
}

// TxRewriter may be implemented by Delivery.Native if the broker is a database that handlers write to.
type TxRewriter interface {
	// RewriteIn replaces the message's body in a transaction. If the source has lost the message, RewriteIn
	// fails and the transaction cannot commit.
	RewriteIn(ctx context.Context, exec ExecFunc, body []byte) error
	// CommittedBody returns the message's body. With wait, it first waits for an open transaction that has
	// called RewriteIn.
	CommittedBody(ctx context.Context, wait bool) ([]byte, error)
}
