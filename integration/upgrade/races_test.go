package upgrade

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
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
	onBothStores(t, nil, func(_ *testing.T, old, current e2e.CLI) {
		for _, file := range []string{vetoFile, parcelsFile, raceFile} {
			submitFile(old, file)
		}
		old.Command("workflows", "signal", "veto", "manager", "--reject=no")
		old.Command("workflows", "signal", "race", "ann")
		migrate(current)
		current.Command("workflows", "signal", "veto", "deputy")
		current.Command("workflows", "signal", "parcels", "one")
		current.Command("workflows", "signal", "parcels", "two")
		current.Work()
		awaitWorkflows(current, "succeeded", 3)
		wantCounts(current, "veto", model.Counts{Total: 5, Succeeded: 3, Failed: 1, Skipped: 1})
		wantCounts(current, "parcels", model.Counts{Total: 4, Succeeded: 4})
		wantCounts(current, "race", model.Counts{Total: 3, Succeeded: 2, Skipped: 1})
	}, heldRelease, lastRelease)
}

func TestDuplicateOfAnOldStepSucceeds(t *testing.T) {
	t.Parallel()
	onBothStores(t, []string{"idempotency: {}"}, func(_ *testing.T, old, current e2e.CLI) {
		submitFile(old, "id: original"+chargeSteps)
		host := old.Work()
		awaitWorkflows(old, "succeeded", 1)
		host.Stop(limit)
		migrate(current)
		submitFile(current, "id: again"+chargeSteps)
		current.Work()
		awaitWorkflows(current, "succeeded", 2)
		awaitPrinted(current, "duplicate of job", "jobs", "ls", "--output=json")
		wantPrinted(current, "rows", "workflows", "show", "again", "--step=charge")
	}, heldRelease, lastRelease)
}

func TestDuplicateOfAnOldStepSkipsWhatThatSkipped(t *testing.T) {
	t.Parallel()
	const steps = `
steps:
  check: {type: play.job, payload: {skip: [refund]}, meta: {idempotencyKey: order-7}}
  refund: {type: report, needs: [check]}`
	onBothStores(t, []string{"idempotency: {}"}, func(_ *testing.T, old, current e2e.CLI) {
		submitFile(old, "id: original"+steps)
		host := old.Work()
		awaitWorkflows(old, "succeeded", 1)
		host.Stop(limit)
		migrate(current)
		submitFile(current, "id: again"+steps)
		current.Work()
		awaitWorkflows(current, "succeeded", 2)
		awaitPrinted(current, "duplicate of job", "jobs", "ls", "--output=json")
		wantCounts(current, "again", model.Counts{Total: 2, Succeeded: 1, Skipped: 1})
	}, lastRelease)
}
