package upgrade

import (
	"fmt"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestOldOutboxRowsAndSQLDeadLettersAreFinished(t *testing.T) {
	t.Parallel()
	onRedis(t, andRecent(storesRelease, keysRelease), func(t *testing.T, u *upgrade) {
		database := e2e.NewEmptyPostgres(t)
		db := database.DB
		u.otherServers = []e2e.Broker{database}
		u.Extend("dead_letter: {driver: sql, database: main}")
		u.Append(fmt.Sprintf("databases: {main: {url: %q}}\noutbox: {database: main}\n", db.URL))
		var dead string
		var before outputs
		u.restore("outbox", notes{"dead": &dead, "before": &before}, func(old e2e.CLI) {
			old.Command("db", "migrate")
			dead = old.Publish(failing)
			runUntilEmpty(old)
			u.runWithRelease("testdata/outbox.go", old.ConfigFile, db.URL, exactPayload)
			before = remember(old, []string{"dlq", "ls", "--process=play"})
		})
		// A ref is a hash that covers the dead letter's times, which loading has moved.
		delete(before[0].Printed.([]any)[0].(map[string]any), "ref")
		e2e.SameIDs(t, "dead letters", db.Column("SELECT job_id FROM consumer_dead_letters"), []string{dead})
		before.expectOf(u.CLI)
		u.Command("dlq", "replay", "--process=play")
		u.Work()
		u.AwaitState("complete", "plain", "unique")
		u.AwaitState("delayed", "delayed")
		e2e.Eventually(t, limit, "the outbox is empty and the replayed job is dead again", func() bool {
			return db.IsEmpty("consumer_outbox") && !db.IsEmpty("consumer_dead_letters")
		})
		runs := u.ReadLedger()
		e2e.SameIDs(t, "runs after the upgrade", u.RunIDs()[1:], []string{dead, "plain", "unique"})
		want := map[string]string{dead: string(runs[0].Payload), "plain": exactPayload, "unique": exactPayload}
		for _, run := range runs {
			if string(run.Payload) != want[run.ID] {
				t.Errorf("job %s has payload %s, want %s", run.ID, run.Payload, want[run.ID])
			}
		}
		unmigrated := remember(u.CLI, []string{"dlq", "ls", "--process=play"})
		u.Command("db", "migrate")
		unmigrated.expectOf(u.CLI)
	})
}
