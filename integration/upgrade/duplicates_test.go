package upgrade

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const idempotency = "idempotency: {ttl: 1h}"

// wantDuplicateOf expects a publish to return the id of the job that has its unique key.
func wantDuplicateOf(c e2e.CLI, owner string, flags ...string) {
	c.T.Helper()
	got := c.Publish(flags...)
	if got != owner {
		c.T.Errorf("a duplicate of %s was published as %s", owner, got)
	}
}

// runUntilEmpty starts a host, and stops it when the queue is empty.
func runUntilEmpty(c e2e.CLI) {
	c.T.Helper()
	host := c.Work()
	c.AwaitEmpty("play", limit)
	host.Stop(limit)
}

func TestIdempotencyAndUniqueKeysHoldAcrossReleases(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(storesRelease, workflowsRelease, postgresRelease, keysRelease), func(t *testing.T, u *upgrade) {
		u.Extend(idempotency)
		keys := []string{"k", strings.Repeat("größer:{x}", 40)}
		var ids []string
		u.restore("duplicates", notes{"ids": &ids}, func(old e2e.CLI) {
			for _, key := range keys {
				ids = append(ids, old.Publish("--meta=idempotencyKey="+key, "--meta=uniqueKey="+key))
			}
			runUntilEmpty(old)
		})
		migrate(u.CLI)
		for i, key := range keys {
			wantDuplicateOf(u.CLI, ids[i], "--meta=uniqueKey="+key)
			u.Publish("--meta=idempotencyKey=" + key)
		}
		u.Work()
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), ids)
	})
}

func TestCancellingAnOldJobFreesItsUniqueKey(t *testing.T) {
	t.Parallel()
	onRedis(t, []string{storesRelease}, func(t *testing.T, u *upgrade) {
		// The release leaves the key of a cancelled job taken, so the job with the key "twice" is cancelled by both.
		commands := map[string]string{"cancel": "cancel", "rm": "rm", "twice": "cancel"} // by key
		owners := map[string]string{}
		u.restore("unique-cancelled", notes{"owners": &owners}, func(old e2e.CLI) {
			for key := range commands {
				owners[key] = old.Publish("--meta=uniqueKey=" + key)
			}
			old.Command("jobs", "cancel", owners["twice"])
		})
		var replacements []string
		for key, command := range commands {
			u.Command("jobs", command, owners[key])
			replacements = append(replacements, u.Publish("--meta=uniqueKey="+key))
		}
		u.Work()
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), replacements)
	})
}
