package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const (
	// finishedTimeout bounds the question whether a handler that has failed had committed before.
	finishedTimeout = 5 * time.Second
	// keyFinishedDelay gives the finished job of a key the time to be delivered and settled.
	keyFinishedDelay = 5 * time.Second
)

// ErrKeyFinished is the error of TxFinisher.FinishIn for a key that another message has finished with.
var ErrKeyFinished = errors.New("another job with its key has committed, and is not acknowledged yet")

// ExecFunc runs one SQL statement in a transaction of the application.
type ExecFunc func(ctx context.Context, query string, args ...any) error

// TxFinisher may be implemented by Delivery.Native if the broker is a database that handlers write to.
//
// A finished message stays at the broker until it is settled, so that the stages still see its success
// after a crash. Its later deliveries have Delivery.Finished set, and it never becomes a dead letter.
type TxFinisher interface {
	// FinishIn marks the message as finished in a transaction. If the source has lost the message, or
	// it is finished already, FinishIn fails and the transaction cannot commit.
	// The same holds, with ErrKeyFinished, while the queue has another message that was finished with
	// this key. The key is that of Stage.WorkKey, or "" for none.
	FinishIn(ctx context.Context, exec ExecFunc, key string) error
	// IsFinished reports whether such a transaction has committed.
	IsFinished(ctx context.Context) (bool, error)
}

// FinishInTx implements jobrun.Control.
func (c *runContext) FinishInTx(ctx context.Context, exec jobrun.Exec) error {
	t := c.task
	if t == nil {
		return jobrun.ErrNoJob
	}
	finisher, ok := t.delivery.Native.(TxFinisher)
	if !ok {
		return fmt.Errorf("finish the job: its queue is not in a database: %w", errors.ErrUnsupported)
	}
	t.refusal.Store(nil)
	if t.hasYielded() {
		return fmt.Errorf("finish the job: %w", abortAfterYield(ctx, exec))
	}
	err := jobrun.ConfirmRun(ctx)
	if err != nil {
		return t.refuseFinish(err)
	}
	t.finishing.Store(true)
	err = finisher.FinishIn(ctx, exec, t.workKey())
	if errors.Is(err, ErrKeyFinished) {
		return t.refuseFinish(postponement(keyFinishedDelay, err))
	}
	if err != nil {
		return fmt.Errorf("finish the job: %w", err)
	}
	return nil
}

// refuseFinish remembers a cause that is no failure of the handler, and returns the error for it.
func (t *task) refuseFinish(cause error) error {
	err := fmt.Errorf("finish the job: %w", cause)
	t.refusal.Store(&err)
	return err
}

// workKey returns that of the first stage that has one for the job.
func (t *task) workKey() string {
	for _, x := range t.settings.Extensions {
		stage := x.Stage
		if stage != nil && stage.WorkKey != nil && (stage.Applies == nil || stage.Applies(t.job)) {
			return stage.WorkKey(t.job)
		}
	}
	return ""
}

// finishResult returns the result of a job whose handler has failed, if jobrun.FinishInTx decides it: a
// success after a commit, or the reason why the job could not be finished.
func (t *task) finishResult() (decided bool, result error) {
	if t.hasCommitted() {
		return true, nil
	}
	refusal := t.refusal.Load()
	if refusal == nil {
		return false, nil
	}
	return true, *refusal
}

// hasCommitted reports whether the handler of t has finished its job in a transaction. If the broker
// does not tell, the job's next delivery will.
func (t *task) hasCommitted() bool {
	if !t.finishing.Load() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), finishedTimeout)
	defer cancel()
	finished, err := t.delivery.Native.(TxFinisher).IsFinished(ctx)
	return finished && err == nil
}

// alreadyFinished is the handler of a delivery with Finished set.
func alreadyFinished(context.Context, *Job) error { return nil }

// keepFinished makes any final decision about a finished job its success. A cancellation, a deadline
// or a crash count has come too late for it.
func (t *task) keepFinished(d Decision) Decision {
	isFinal := d.Verdict == VerdictDone || d.Verdict == VerdictDead
	if t.delivery.Finished && isFinal {
		return Decision{Verdict: VerdictDone, Outcome: OutcomeSuccess}
	}
	return d
}
