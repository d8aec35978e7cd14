package workflow

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/shared/access"
)

// firstSteps is how many steps nearly always tell whose a workflow is. A listing reads no more.
const firstSteps = 16

// isServed reports whether a request may see a workflow, judging by up to limit steps: one of them is in a served process,
// or none has a job. One that is stalled on a process that nobody runs is everybody's, or no operator could reassign it.
func (r *Reader) isServed(ctx context.Context, h *model.Header, limit int) (bool, error) {
	if access.Served(ctx) == nil || h.StalledProcess != "" {
		return true, nil
	}
	var hasJob, hasServed bool
	visit := func(s model.StoredStep) bool {
		hasJob = hasJob || !s.Signal
		hasServed = hasServed || access.Serves(ctx, s.Process)
		return !hasServed
	}
	total := min(limit, h.Counts.Total)
	for from, to := 1, firstSteps; from <= total && !hasServed; from, to = to+1, total {
		err := r.scan(ctx, h.Run, indexesFrom(from, min(to, total)), model.StepParts{}, visit)
		if errors.Is(err, model.ErrJustDeleted) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return hasServed || !hasJob, nil
}

func indexesFrom(first, last int) (indexes []int) {
	for index := first; index <= last; index++ {
		indexes = append(indexes, index)
	}
	return indexes
}

// RunsOnly reports whether allowed accepts the process and job type of every step that has a job. It reads all steps.
func (r *Reader) RunsOnly(ctx context.Context, id string, allowed func(process, jobType string) bool) (bool, error) {
	h, err := r.header(ctx, id)
	if err != nil {
		return false, err
	}
	only := true
	err = r.scan(ctx, h.Run, allIndexes(h), model.StepParts{}, func(s model.StoredStep) bool {
		only = only && (s.Signal || allowed(s.Process, s.Type))
		return only
	})
	return only && err == nil, err
}

// ProcessOfStep returns the process of the step that has a job id, or "" for another job.
func (r *Reader) ProcessOfStep(ctx context.Context, jobID string) (string, error) {
	ref, ok := refOf(jobID)
	if !ok {
		return "", nil
	}
	step, err := r.step(ctx, ref, model.StepParts{})
	return step.Process, err
}
