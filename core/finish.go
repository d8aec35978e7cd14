package core

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// finishedTimeout bounds the question whether a handler that has failed had committed before.
const finishedTimeout = 5 * time.Second

// ExecFunc runs one SQL statement in a transaction of the application.
type ExecFunc func(ctx context.Context, query string, args ...any) error

// TxFinisher may be implemented by Delivery.Native if the broker is a database that handlers write to.
//
// A finished message stays at the broker until it is settled, so that the stages still see its success
// after a crash. Its later deliveries have Delivery.Finished set, and it never becomes a dead letter.
type TxFinisher interface {
	// FinishIn marks the message as finished in a transaction. If the source has lost the message, or
	// it is finished already, FinishIn fails and the transaction cannot commit.
	FinishIn(ctx context.Context, exec ExecFunc) error
	// IsFinished reports whether such a transaction has committed.
	IsFinished(ctx context.Context) (bool, error)
}

// FinishInTx ends the running job in a transaction of its handler. If that commits, the job has succeeded
// and its handler is not called again. The error wraps errors.ErrUnsupported unless the driver's
// deliveries are TxFinishers. After any error, the caller must roll back.
//
// A Reporter with the method ConfirmRun(context.Context) error may refuse the finish.
func FinishInTx(ctx context.Context, exec ExecFunc) error {
	t := taskFrom(ctx)
	if t == nil {
		return errors.New("finish the job: pass the context of its handler, or in a bulk handler that of one job")
	}
	finisher, ok := t.delivery.Native.(TxFinisher)
	if !ok {
		return fmt.Errorf("finish the job: its queue is not in a database: %w", errors.ErrUnsupported)
	}
	guard, ok := ctx.Value(reporterKey{}).(interface{ ConfirmRun(context.Context) error })
	if ok {
		err := guard.ConfirmRun(ctx)
		if err != nil {
			return fmt.Errorf("finish the job: %w", err)
		}
	}
	t.finishing.Store(true)
	err := finisher.FinishIn(ctx, exec)
	if err != nil {
		return fmt.Errorf("finish the job: %w", err)
	}
	return nil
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
