package workflow

import (
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// checkRepeat accepts a submission whose id is taken, if the stored workflow has the same name and the same graph of
// job types and processes. Payloads are not compared: a repeat may have a new time or ciphertext in them.
func (sub *Submitter) checkRepeat(ctx context.Context, s submission) error {
	st, err := sub.open()
	if err != nil {
		return err
	}
	h, err := st.Header(ctx, s.ID)
	isSame := false
	if h != nil && h.Name == s.Info.Name && h.Counts.Total >= len(s.steps) {
		isSame, err = sub.hasSteps(ctx, h, s.steps)
	}
	wasDeleted := errors.Is(err, model.ErrJustDeleted) || (err == nil && h == nil)
	switch {
	case wasDeleted:
		return host.Errorf(core.ErrUnavailable, "the workflow with the id %s was deleted during the submission: submit it again", model.Quote(s.ID))
	case err == nil && !isSame:
		return host.Errorf(tracking.ErrWrongState, "the id %s is taken by a workflow with another name or other steps: choose another id", model.Quote(s.ID))
	}
	return err
}

// hasSteps reports whether a workflow was submitted with these steps, in any order.
func (sub *Submitter) hasSteps(ctx context.Context, h *model.Header, steps []prepared) (bool, error) {
	var stored []model.StoredStep
	names := map[int]string{}
	// The submitted steps come first. One more shows whether the submission was larger.
	err := sub.read.scan(ctx, h.Run, indexesFrom(1, min(len(steps)+1, h.Counts.Total)), model.StepParts{Needs: true}, func(s model.StoredStep) bool {
		if s.ParentIndex == 0 {
			stored = append(stored, s)
			names[s.Index] = s.Name
		}
		return true
	})
	if err != nil || len(stored) != len(steps) {
		return false, err
	}
	byName := make(map[string]prepared, len(steps))
	for _, step := range steps {
		byName[step.Name] = step
	}
	differs := func(s model.StoredStep) bool {
		var needs []string
		for index := range model.IndexesOf(s.NeedIndexes) {
			needs = append(needs, names[index])
		}
		step, exists := byName[s.Name]
		isSameJob := step.Process == s.Process && step.JobType == s.Type
		return !exists || !isSameJob || step.When != s.When || !slices.Equal(union(nil, step.needs), union(nil, needs))
	}
	return !slices.ContainsFunc(stored, differs), nil
}
