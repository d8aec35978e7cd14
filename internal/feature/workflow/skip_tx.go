package workflow

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
)

// A step that has finished in a transaction does not run again after a crash. Its skips must therefore commit with
// it, or the branches that it has excluded would run.

// committedSkipsMember is the member of meta with those skips.
const committedSkipsMember = "workflowSkipped"

// KeepSkipsInTx writes the skips of the calling step into its job. It precedes jobrun.FinishInTx.
func KeepSkipsInTx(ctx context.Context, exec core.ExecFunc) error {
	r := RunOf(ctx)
	if r == nil || r.ticket == nil {
		return nil
	}
	rewriter, canRewrite := r.ticket.Delivery().Native.(core.TxRewriter)
	skips := r.allSkips(ctx, nil)
	if !canRewrite || len(skips) == 0 {
		return nil
	}
	job := *r.job
	_ = job.Meta.Set(committedSkipsMember, skips) // Strings always encode.
	return rewriter.RewriteIn(ctx, exec, job.Append(nil))
}

// restoreCommittedSkips takes the tickets of a commit.
func (s stage) restoreCommittedSkips(ctx context.Context, tickets []*core.Ticket) error {
	for _, ticket := range tickets {
		r := s.runOf(ticket)
		if !ticket.Delivery().Finished || r.refusal != "" {
			continue
		}
		var skips []string
		_ = json.Unmarshal(r.job.Meta.Get(committedSkipsMember), &skips) // Most steps have none.
		err := r.addSkipped(ctx, skips)
		if errors.Is(err, host.ErrInvalid) {
			r.choiceError = err
		} else if err != nil {
			return err
		}
	}
	return nil
}
