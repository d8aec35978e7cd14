package workflow

import (
	"testing"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestAFilterFindsWorkflowsWithoutTheRecordsOfTheSteps(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for id, result := range map[string]string{"with-result": `"Ann"`, "without": ""} {
			step := newStep("a")
			step.Job.Payload = []byte(`{"customer":7}`)
			r.submit(id, step)
			r.end(model.EventSucceeded, result)
		}
		r.w.Tracker = nil
		page, err := r.w.Read.List(r.ctx, model.Query{State: model.Succeeded, Where: "payload.customer=7"})
		testenv.Must(t, err)
		equal(t, "workflows that cannot be compared", page.Unchecked, 0)
		equal(t, "matches", len(page.Workflows), 2)
	})
}
