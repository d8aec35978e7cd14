package workflow

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/stepctx"
)

// Foreground returns the context for running a job outside an engine. A step can read its workflow
// through it, and the steps that it adds are dropped. With an error, Foreground returns ctx.
func (w *Workflows) Foreground(ctx context.Context, job *core.Job) (context.Context, error) {
	if !isStep(job) {
		return ctx, nil
	}
	_, err := w.open()
	if err != nil {
		return ctx, err
	}
	r := &Run{workflows: w, JobRef: jobRefOf(job), job: job, readOnly: true}
	_, err = r.header(ctx)
	if err != nil {
		return ctx, err
	}
	return context.WithValue(ctx, stepctx.Key{}, r), nil
}
