package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestTheOldLimitsOfAKeyHoldUntilTheirReset(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(), func(t *testing.T, u *upgrade) {
		u.Extend("concurrency_limit: {limit: 4, by: meta.tenantId}")
		u.Extend("rate_limit: {limit: 1000, by: meta.tenantId}")
		var before outputs
		u.restore("key-limits", notes{"before": &before}, func(old e2e.CLI) {
			old.Command("limits", "set", "--process=play", "--key=größer", "--concurrency=1", "--rate=6000", "--per=1m")
			before = remember(old, []string{"limits"})
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		ids := strings.Fields(u.Publish("--meta=tenantId=größer", "--count=4", `--payload={"ms":100}`))
		u.Work()
		u.AwaitSuccess(limit, ids...)
		runs := u.ReadLedger()
		for i := 1; i < len(runs); i++ {
			if runs[i].Start < runs[i-1].End {
				t.Errorf("job %s has run beside job %s", runs[i].ID, runs[i-1].ID)
			}
		}
		wantPrinted(u.CLI, "own", "limits")
		u.Command("limits", "reset", "--process=play", "--key=größer")
		left := u.Command("limits")
		if strings.Contains(left, "own") {
			t.Errorf("the key has kept its own value:\n%s", left)
		}
	})
}

func TestAnOldOpenBreakerHoldsAndIsInTheAuditTrail(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(postgresRelease), func(t *testing.T, u *upgrade) {
		u.Extend("circuit_breaker: {by: type, probe_interval: 100ms}")
		var before outputs
		u.restore("breaker", notes{"before": &before}, func(old e2e.CLI) {
			old.Command("breakers", "open", "play.other", "--process=play", "--note=größer")
			before = remember(old, []string{"audit", "--search=play.other"})
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		wantPrinted(u.CLI, "play.other", "audit", "-o", "json")
		wantPrinted(u.CLI, "größer", "breakers", "ls", "-o", "json")
		held := u.Publish(otherType)
		u.Work()
		u.AwaitSuccess(limit, u.Publish())
		if slices.Contains(u.RunIDs(), held) {
			t.Error("a job has passed the open breaker")
		}
	})
}
