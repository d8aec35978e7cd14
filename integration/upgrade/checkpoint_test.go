package upgrade

import (
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOldCheckpointsInEnvelopesAndDeadLettersAreResumed(t *testing.T) {
	t.Parallel()
	// Every broker stores the same envelope.
	brokers := storeBrokers
	if testenv.IsFull() {
		brokers = allBrokers
	}
	matrix{releases: andRecent(keysRelease), brokers: brokers}.run(t, func(t *testing.T, u *upgrade) {
		u.Edit("handler_timeout: 2s", "handler_timeout: 1m")
		if u.Broker.Transport() == "kafka" {
			u.Edit("session_timeout: 2s", "session_timeout: 30s") // A rebalance would repeat rows.
		}
		var dead, yielded string
		u.restore("checkpoint-in-envelope", notes{"dead": &dead, "yielded": &yielded}, func(old e2e.CLI) {
			dead = old.Publish(`--payload={"import":{"rows":8,"fail":[2,3,4]}}`)
			host := old.Work()
			e2e.Eventually(t, time.Minute, "a dead letter", func() bool { return len(host.Logged("job.dead")) > 0 })
			yielded = old.Publish(`--payload={"import":{"ms":10}}`)
			old.AwaitRows(yielded, 5)
			host.Stop(limit)
		})
		migrate(u.CLI)
		u.Command("dlq", "replay", "--process=play")
		u.Work()
		u.AwaitMoreRows(yielded, 5)
		u.Mark("end")
		u.AwaitSuccess(limit, dead, yielded)
		u.WantEachRowOnce(dead)
		u.WantEachRowOnce(yielded)
	})
}

// stallingImport writes row 5, and saves no checkpoint after it until the mark "go" exists.
const stallingImport = `--payload={"import":{"rows":8,"stall":5}}`

// crashLease is the lease of a host that a recording kills. The current build takes over once it has expired.
const crashLease = 5 * time.Second

func TestOldCheckpointInTheStoreIsResumedAfterACrash(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(keysRelease), func(t *testing.T, u *upgrade) {
		u.Edit("lease: 1m", "lease: "+crashLease.String())
		var id string
		u.restore("checkpoint-in-store", notes{"id": &id}, func(old e2e.CLI) {
			id = old.Publish(stallingImport)
			host := old.Work()
			old.AwaitRows(id, 6)
			old.AwaitState("active", id)
			awaitPrinted(old, strconv.Itoa(e2e.FirstImportID+5), "jobs", "show", id)
			host.Kill()
			u.resumeAt = time.Now().Add(crashLease)
		})
		u.Mark("go")
		migrate(u.CLI)
		u.Work()
		u.AwaitSuccess(limit, id)
		repeats := u.Repeats(id)
		if len(repeats) != 1 || repeats[0].Rows != 1 {
			t.Errorf("the job has repeated %+v, want only the row in which it was killed", repeats)
		}
	})
}
