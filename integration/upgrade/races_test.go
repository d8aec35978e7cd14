package upgrade

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	vetoFile = `id: veto
steps:
  quote: {type: report}
  manager: {signal: {}, needs: [quote]}
  deputy: {signal: {}}
  ship: {type: report, needs: [manager, deputy], when: first}
  decline: {type: report, needs: [manager, deputy], when: fallback}`
	parcelsFile = `id: parcels
steps:
  one: {signal: {}}
  two: {signal: {}}
  mail: {type: report, needs: [one, two], when: first}
  invoice: {type: report, needs: [one, two]}`
	chargeSteps = `
steps:
  charge: {type: report, meta: {idempotencyKey: order-7}}
  ship: {type: report, needs: [charge]}`
)

func TestOldRacesContinueUnderTheCurrentRules(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(heldRelease, manifestRelease), func(_ *testing.T, u *upgrade) {
		u.restore("races", nil, func(old e2e.CLI) {
			for _, file := range []string{vetoFile, parcelsFile, raceFile} {
				submitFile(old, file)
			}
			old.Command("workflows", "signal", "veto", "manager", "--reject=no")
			old.Command("workflows", "signal", "race", "ann")
		})
		migrate(u.CLI)
		u.Command("workflows", "signal", "veto", "deputy")
		u.Command("workflows", "signal", "parcels", "one")
		u.Command("workflows", "signal", "parcels", "two")
		u.Work()
		awaitWorkflows(u.CLI, "succeeded", 3)
		wantCounts(u.CLI, "veto", model.Counts{Total: 5, Succeeded: 3, Failed: 1, Skipped: 1})
		wantCounts(u.CLI, "parcels", model.Counts{Total: 4, Succeeded: 4})
		wantCounts(u.CLI, "race", model.Counts{Total: 3, Succeeded: 2, Skipped: 1})
	})
}

// repeatOldWorkflow runs steps as the workflow "again", after a release has run them as "original".
func repeatOldWorkflow(u *upgrade, scenario, steps string) {
	u.Extend("idempotency: {}")
	u.restore(scenario, nil, func(old e2e.CLI) {
		submitFile(old, "id: original"+steps)
		host := old.Work()
		awaitWorkflows(old, "succeeded", 1)
		host.Stop(limit)
	})
	migrate(u.CLI)
	submitFile(u.CLI, "id: again"+steps)
	u.Work()
	awaitWorkflows(u.CLI, "succeeded", 2)
	awaitPrinted(u.CLI, "duplicate of job", "jobs", "ls", "--output=json")
}

func TestDuplicateOfAnOldStepSucceeds(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	onStores(t, andRecent(heldRelease, manifestRelease), func(_ *testing.T, u *upgrade) {
		repeatOldWorkflow(u, "step-result", chargeSteps)
		wantPrinted(u.CLI, "rows", "workflows", "show", "again", "--step=charge")
	})
}

func TestDuplicateOfAnOldStepSkipsWhatThatSkipped(t *testing.T) {
	t.Parallel()
	const steps = `
steps:
  check: {type: play.job, payload: {skip: [refund]}, meta: {idempotencyKey: order-7}}
  refund: {type: report, needs: [check]}`
	onStores(t, andRecent(manifestRelease), func(_ *testing.T, u *upgrade) {
		repeatOldWorkflow(u, "step-skips", steps)
		wantCounts(u.CLI, "again", model.Counts{Total: 2, Succeeded: 1, Skipped: 1})
	})
}
