package workflow

import (
	"sync/atomic"

	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/host"
)

// metrics reports the figures of the latest poll. They cover the whole store.
type metrics struct{ latest atomic.Pointer[figures] }

type figures struct {
	*model.Agenda
	unpublished map[string]model.UnpublishedSteps
}

func (m *metrics) read() []host.Metric {
	latest := m.latest.Load()
	if latest == nil {
		return nil
	}
	stored := host.Metric{Name: "consumer_workflows", Help: "Workflows in the state store."}
	stalled := host.Metric{Name: "consumer_workflows_stalled", Help: "Running workflows that wait for a process that no live host runs."}
	finished := host.Metric{Name: "consumer_workflows_finished_total", Help: "Workflows that have ended, on all hosts.", IsCounter: true}
	unpublished := host.Metric{Name: "consumer_workflow_steps_unpublished", Help: "Workflow steps that are ready and that their broker has not confirmed."}

	all := []host.Metric{stalled.Is(float64(latest.Stalled))}
	for _, state := range model.States() {
		all = append(all, stored.With("state", string(state)).Is(float64(latest.ByState[state])))
		if state != model.Running {
			all = append(all, finished.With("state", string(state)).Is(float64(latest.Ended[state])))
		}
	}
	for process, pending := range latest.unpublished {
		all = append(all, unpublished.With("process", process).Is(float64(pending.Size)))
	}
	return all
}
