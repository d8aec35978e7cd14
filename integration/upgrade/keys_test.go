package upgrade

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestOldOrderingKeysKeepTheirOrderAndStayBlocked(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(keysRelease), func(_ *testing.T, u *upgrade) {
		u.Extend("ordering: key")
		u.Extend("retry_order: strict")
		u.Edit("base_delay: 100ms", "base_delay: 5m", "lease: 1m", "lease: "+crashLease.String())
		publish := func(c e2e.CLI, key, flag string) []string {
			return strings.Fields(c.Publish("--meta=partitionKey="+key, flag))
		}
		// The broker stores a hash of so long a key.
		long := strings.Repeat("größer", 50)
		const blockage = "is blocked by job "
		var blocked, claimed, waiting []string
		u.restore("ordering-keys", notes{"blocked": &blocked, "claimed": &claimed, "waiting": &waiting}, func(old e2e.CLI) {
			blocked = publish(old, long, `--payload={"do":["RETRY","SUCCESS"]}`)
			blocked = append(blocked, publish(old, long, "--count=2")...)
			claimed = publish(old, "claimed", stallingImport)
			claimed = append(claimed, publish(old, "claimed", "--count=2")...)
			host := old.Work()
			awaitPrinted(old, blockage+blocked[0], "stats")
			old.AwaitState("failed", blocked[0])
			old.AwaitRows(claimed[0], 1)
			host.Kill()
			waiting = publish(old, "waiting", "--count=11")
			u.resumeAt = time.Now().Add(crashLease)
		})
		u.Mark("go")
		migrate(u.CLI)
		wantPrinted(u.CLI, blockage+blocked[0], "stats")
		blocked = append(blocked, publish(u.CLI, long, "--count=1")...)
		waiting = append(waiting, publish(u.CLI, "waiting", "--count=1")...)
		u.Work()
		u.AwaitSuccess(limit, slices.Concat(claimed, waiting)...)
		wantRunsInOrder(u.CLI, claimed)
		wantRunsInOrder(u.CLI, waiting)
		wantPrinted(u.CLI, "with 3 behind it", "stats")

		u.Command("jobs", "retry", blocked[0])
		u.AwaitSuccess(limit, blocked...)
		wantRunsInOrder(u.CLI, slices.Concat(blocked[:1], blocked))
		u.AwaitEmpty("play", limit)
	})
}

func TestOldHeldJobStaysFirstUntilItIsCancelled(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(heldRelease), func(t *testing.T, u *upgrade) {
		u.Extend("ordering: key")
		u.Extend("retry_order: hold")
		var held, behind string
		u.restore("held-job", notes{"held": &held, "behind": &behind}, func(old e2e.CLI) {
			held = old.Publish("--meta=partitionKey=a", failing)
			behind = old.Publish("--meta=partitionKey=a")
			host := old.Work()
			e2e.Eventually(t, limit, "the job is held", func() bool { return len(host.Logged("job.held")) > 0 })
			host.Stop(limit)
		})
		migrate(u.CLI)
		u.Work()
		u.AwaitSuccess(limit, u.Publish("--meta=partitionKey=b"))
		wantPrinted(u.CLI, held, "stats")
		if slices.Contains(u.RunIDs(), behind) {
			t.Error("a job has overtaken the held one")
		}
		u.Command("jobs", "cancel", held)
		u.AwaitSuccess(limit, behind)
		wantRunsInOrder(u.CLI, []string{held, behind})
	})
}

// wantRunsInOrder ignores the runs of other jobs.
func wantRunsInOrder(c e2e.CLI, want []string) {
	c.T.Helper()
	got := slices.DeleteFunc(c.RunIDs(), func(id string) bool { return !slices.Contains(want, id) })
	if !slices.Equal(got, want) {
		c.T.Errorf("the jobs ran as %v, want %v", got, want)
	}
}

func TestOldTenantsKeepTheirJobsAndTurns(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(keysRelease), func(t *testing.T, u *upgrade) {
		u.Extend("fair_by: meta.tenantId")
		u.Edit("concurrency: 8", "concurrency: 1")
		var flood, others []string
		u.restore("tenants", notes{"flood": &flood, "others": &others}, func(old e2e.CLI) {
			flood = strings.Fields(old.Publish("--meta=tenantId=a", "--count=20", `--payload={"ms":5}`))
			others = []string{old.Publish("--meta=tenantId=b"), old.Publish()}
		})
		migrate(u.CLI)
		wantPrinted(u.CLI, "most jobs wait for a (20)", "stats")
		u.Work()
		u.AwaitEmpty("play", limit)
		ran := u.RunIDs()
		e2e.SameIDs(t, "runs", ran, slices.Concat(flood, others))
		for _, id := range others {
			position := slices.Index(ran, id)
			if position > len(flood)/2 {
				t.Errorf("job %s has waited for %d others", id, position)
			}
		}
	})
}
