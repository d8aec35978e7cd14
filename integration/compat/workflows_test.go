package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func isWorkflow(text string) bool { return strings.Contains("\n"+text, "\nsteps:") }

func TestWorkflowFilesAreStillAccepted(t *testing.T) {
	t.Parallel()
	samples := yamlSamples(t)
	lab := e2e.NewRedisLab(t, `
transports:
  redis: {url: "REDIS"}
processes:
  job-redis: {transport: redis, queue: demo}
  orders: {transport: redis, queue: orders}
state: {transport: redis}
`)
	causes := map[string]string{}
	for key, text := range samples {
		// A sample without a process shows only the shape of a graph.
		if !isWorkflow(text) || !strings.Contains(text, "process:") {
			continue
		}
		causes[key] = ""
		dir := t.TempDir()
		write(t, text, dir, "workflow.yaml")
		if code, _, stderr := lab.Run(e2e.Stock, "workflows", "submit", filepath.Join(dir, "workflow.yaml")); code != 0 {
			causes[key] = "it is refused: " + stderr
		}
	}
	wantOnlyListedBreaks(t, breaks.Workflow, causes)
}
