package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	approvalFile = `id: approval
steps:
  approve: {signal: {}}
  ship: {type: report, needs: [approve]}`
	timeoutFile = `id: late
timeout_ms: 1000
steps:
  approve: {signal: {timeout_ms: 1}}`
	branchesFile = `id: branches
steps:
  card: {type: play.job, payload: {do: [FAIL]}}
  invoice: {type: play.job, needs: [card], when: fallback}
  ship: {type: play.job, needs: [card, invoice], when: any}`
)

func submitFile(c e2e.CLI, text string) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "workflow.yaml")
	err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "{type:", "{process: play, type:")), 0o600)
	if err != nil {
		c.T.Fatal(err)
	}
	c.Command("workflows", "submit", file)
}

// The signal step of "early" keeps its signal until the first step has run.
const earlyFile = `id: early
steps:
  first: {type: report}
  approve: {signal: {}, needs: [first]}
  ship: {type: report, needs: [approve]}`

func TestOldSignalsTimeoutsAndBranchesOpenWhole(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(keysRelease, heldRelease), func(_ *testing.T, u *upgrade) {
		var before outputs
		u.restore("signals", notes{"before": &before}, func(old e2e.CLI) {
			rejectedFile := strings.Replace(approvalFile, "approval", "rejected", 1)
			for _, file := range []string{approvalFile, rejectedFile, earlyFile, branchesFile, timeoutFile} {
				submitFile(old, file)
			}
			old.Command("workflows", "signal", "early", "approve", `--result={"big":9007199254740993}`)
			old.Command("workflows", "signal", "rejected", "approve", "--reject=größer")
			before = remember(old, showWorkflow("approval"), showWorkflow("rejected"), showWorkflow("early"), showWorkflow("branches"))
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		u.Work()
		awaitWorkflows(u.CLI, "succeeded", 2)
		awaitWorkflows(u.CLI, "failed", 2)
		wantPrinted(u.CLI, "9007199254740993", "workflows", "show", "early", "--output=json")
		wantPrinted(u.CLI, "approval", "workflows", "ls", "--state=awaiting")
		u.Command("workflows", "signal", "approval", "approve")
		awaitWorkflows(u.CLI, "succeeded", 3)
		wantCounts(u.CLI, "branches", model.Counts{Total: 3, Succeeded: 2, Failed: 1})
	})
}

const (
	orderFile = `id: order
steps:
  check: {signal: {}}
  approve: {signal: {}, needs: [check]}
  decline: {type: report, needs: [approve], when: fallback}
  stock: {signal: {}}
  ship: {type: report, needs: [check, approve, stock], when: any}`
	raceFile = `id: race
steps:
  ann: {signal: {}}
  bob: {signal: {}}
  ship: {type: report, needs: [ann, bob], when: first}`
)

func wantCounts(c e2e.CLI, id string, want model.Counts) {
	c.T.Helper()
	var status model.Status
	c.Decode(&status, "workflows", "show", id)
	if status.Counts != want {
		c.T.Errorf("workflow %s has %+v, want %+v", id, status.Counts, want)
	}
}

func TestOldJoinDoesNotRunAfterAnOldRejection(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	onStores(t, andRecent(keysRelease, heldRelease), func(_ *testing.T, u *upgrade) {
		u.restore("join", nil, func(old e2e.CLI) {
			submitFile(old, orderFile)
			old.Command("workflows", "signal", "order", "check")
			old.Command("workflows", "signal", "order", "approve", "--reject=no")
		})
		migrate(u.CLI)
		u.Command("workflows", "signal", "order", "stock")
		wantCounts(u.CLI, "order", model.Counts{Total: 5, Succeeded: 2, Failed: 1, Queued: 1, Skipped: 1})
	})
}
