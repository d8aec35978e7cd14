package builtin

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// These tell a handler that its host keeps checkpoints.
const (
	checkpointsVariable = "CONSUMER_CHECKPOINTS=1"
	checkpointsHeader   = "X-Job-Checkpoints"
)

// checkpointsOffer is the value of checkpointsHeader. All requests share it.
var checkpointsOffer = []string{"1"}

// errContinue is the result of a reply that asks for the next call at once. A handler that does not
// make that call itself returns it as the yield that it wraps.
var errContinue = fmt.Errorf("the handler continues: %w", core.ErrYield)

// checkpointMembers are the members of a line that concern the job's checkpoint.
type checkpointMembers struct {
	checkpoint    []byte // nil if the line has none, or if it is cut short
	hasCheckpoint bool
	continues     bool
	// request numbers a worker's load or save, which the host answers. It is 0 in any other line.
	request int64
	waits   bool
}

// setCheckpointMember reports whether the member is one of them.
func (m *checkpointMembers) setCheckpointMember(name, value []byte, truncated bool) bool {
	switch string(name) {
	case `"checkpoint"`:
		m.hasCheckpoint = true
		m.checkpoint = nil
		if !truncated {
			m.checkpoint = bytes.Clone(value)
		}
	case `"continue"`:
		m.continues = string(value) == "true"
	case `"request"`:
		m.request = int64(intOf(value))
	case `"wait"`:
		m.waits = string(value) == "true"
	default:
		return false
	}
	return true
}

// save saves the line's checkpoint for the job of ctx. It first adds the line's steps, which may wait for the store.
func (l *line) save(ctx context.Context) error {
	if len(l.checkpoint) == 0 {
		return fmt.Errorf("%w: it must be JSON of at most %d bytes", jobrun.ErrInvalidCheckpoint, bounds.MaxCheckpointSize)
	}
	if l.badSteps && stepctx.From(ctx) != nil {
		return core.Fail(errStepsTooLarge)
	}
	skips, err := l.skipsOfSave(ctx)
	if err != nil {
		return core.Fail(err)
	}
	skips, err = stepctx.BeforeCheckpoint(ctx, l.steps, skips)
	if err != nil {
		return err
	}
	stored := stepctx.JoinCheckpoint(l.checkpoint, skips)
	continuesAtOnce := l.continues && l.status != core.StatusFail && l.delay <= 0
	if l.request != 0 || continuesAtOnce {
		return jobrun.SaveCheckpoint(ctx, stored)
	}
	// The reply has ended its run with a result of its own, which a yield must not replace.
	return jobrun.SaveCheckpointWithoutYield(ctx, stored)
}

// concernsCheckpoint reports whether a reply saves or continues. A job that has succeeded or is discarded
// has no use for either.
func (l *line) concernsCheckpoint() bool {
	endsJob := l.status == core.StatusSuccess || l.status == core.StatusDiscard
	return l.isObject && !endsJob && (l.hasCheckpoint || l.continues)
}

// endWith saves the checkpoint of a reply, and returns the job's result. outcome is the result that the
// reply's status gives.
func (l *line) endWith(ctx context.Context, outcome error) error {
	if !l.concernsCheckpoint() {
		return outcome
	}
	if !l.hasCheckpoint {
		return l.continuation(outcome, core.ErrYield)
	}
	before := currentCheckpoint(ctx)
	err := l.save(ctx)
	switch {
	case errors.Is(err, core.ErrYield):
		return l.continuation(outcome, err)
	case err != nil && l.status == core.StatusFail:
		return core.Fail(fmt.Errorf("%w; %w", outcome, err))
	case err != nil:
		return err
	case bytes.Equal(before, currentCheckpoint(ctx)):
		// The same call would get the same reply.
		return l.continuation(outcome, jobresult.Defer(errors.New("the handler continues without a new checkpoint")))
	}
	return l.continuation(outcome, errContinue)
}

// currentCheckpoint does no I/O.
func currentCheckpoint(ctx context.Context) []byte {
	return core.WithCurrentCheckpoint(ctx, &core.Job{}).Checkpoint().Value
}

// continuation returns the result of a reply whose checkpoint is saved: atOnce if it says "continue"
// without a delay, a deferral if it has one, and otherwise outcome.
func (l *line) continuation(outcome, atOnce error) error {
	switch {
	case !l.continues || l.status == core.StatusFail:
		return outcome
	case l.delay > 0:
		return core.DeferAfter(l.delay, errors.New("the handler continues later"))
	}
	return atOnce
}

// describe returns the envelope that a handler in another language gets: with the job's latest checkpoint,
// and with the outcomes of the steps that it needs.
func describe(ctx context.Context, job *core.Job) (*core.Job, error) {
	job, err := stepctx.Describe(ctx, job)
	if err != nil {
		return nil, err
	}
	return stepctx.WithCurrentCheckpoint(ctx, job), nil
}

// continuing returns a handler that repeats call in the same slot for as long as its reply says "continue".
func continuing(call core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		// The needed steps are read only once, so that the job goes on while the store is down.
		described, err := stepctx.Describe(ctx, job)
		if err != nil {
			return err
		}
		for {
			err = call(ctx, stepctx.WithCurrentCheckpoint(ctx, described))
			if !errors.Is(err, errContinue) {
				return err
			}
		}
	}
}

// endWith is line.endWith for a reply that counts for all jobs of a call.
func (t task) endWith(reply *line, outcome error) error {
	if len(t.jobs) == 1 {
		return reply.endWith(t.jobs[0].ctx, outcome)
	}
	if !reply.concernsCheckpoint() {
		return outcome
	}
	if reply.hasCheckpoint {
		return errNoIndex
	}
	return reply.continuation(outcome, core.ErrYield)
}
