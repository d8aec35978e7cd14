package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// reconcileLimit is for what a host does once it has seen a queue idle.
const reconcileLimit = 2 * time.Minute

var untilFinished = []string{"--meta=uniqueKey=k", "--meta=uniqueUntil=finished"}

// submit takes steps such as "b: {type: report, needs: [a]}".
func submit(c e2e.CLI, id string, steps ...string) {
	c.T.Helper()
	text := "id: " + id + "\nsteps:\n"
	for _, step := range steps {
		text += "  " + strings.Replace(step, "{", "{process: play, ", 1) + "\n"
	}
	file := filepath.Join(c.T.TempDir(), "workflow.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.T.Fatal(err)
	}
	c.Command("workflows", "submit", file)
}

func awaitWorkflows(c e2e.CLI, state string, n int) {
	c.T.Helper()
	e2e.Eventually(c.T, reconcileLimit, fmt.Sprint(n, " workflows are ", state), func() bool {
		time.Sleep(200 * time.Millisecond)
		var found []any
		c.Decode(&found, "workflows", "ls", "--limit=0", "--state="+state)
		return len(found) == n
	})
}

func showWorkflow(id string) []string { return []string{"workflows", "show", id} }

func TestOldWorkflowsSchedulesAndKeysOpenWhole(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(workflowsRelease, postgresRelease, keysRelease, heldRelease), func(t *testing.T, u *upgrade) {
		u.Extend("concurrency_limit: {limit: 4}")
		u.Extend("debounce: {wait: 100ms}")
		var owner, superseded string
		var before outputs
		u.restore("workflows", notes{"owner": &owner, "superseded": &superseded, "before": &before}, func(old e2e.CLI) {
			submit(old, "done", "a: {type: report}", "b: {type: report, needs: [a]}")
			submit(old, "failed", "a: {type: play.job, payload: {do: [FAIL]}}", "b: {type: report, needs: [a]}", "c: {type: report, needs: [b], when: always}")
			host := old.Work()
			awaitWorkflows(old, "succeeded", 1)
			awaitWorkflows(old, "failed", 1)
			host.Stop(limit)
			submit(old, "queued", "a: {type: play.job}", "b: {type: play.job, needs: [a]}")
			old.Command("schedules", "create", "tick", "--every=1s", "--process=play", "--type=play.job")
			owner = old.Publish(untilFinished...)
			superseded = old.Publish("--meta=debounceKey=d")
			before = remember(old, showWorkflow("done"), showWorkflow("failed"), showWorkflow("queued"), []string{"workflows", "ls"})
		})
		migrate(u.CLI)
		u.Edit("{wait: 100ms}", "{wait: 100ms, max_wait: 1h}") // By default, the old burst would end after a second.
		before.expectOf(u.CLI)
		wantDuplicateOf(u.CLI, owner, untilFinished...)
		latest := u.Publish("--meta=debounceKey=d")

		u.Command("workflows", "retry", "failed")
		u.Work()
		awaitWorkflows(u.CLI, "succeeded", 2)
		awaitWorkflows(u.CLI, "failed", 1)
		u.AwaitState("complete", owner, latest)
		u.AwaitState("discarded", superseded)
		e2e.Eventually(t, limit, "the schedule goes on and the key is free", func() bool {
			ticked := slices.ContainsFunc(u.RunIDs(), func(id string) bool { return strings.HasPrefix(id, "sched_tick") })
			return ticked && u.Publish(untilFinished...) != owner
		})
	})
}
