package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestCancellationsHoldAcrossReleases(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, a, b e2e.CLI) {
		var cancelled, want []string
		for i, pair := range [][2]e2e.CLI{{a, a}, {a, b}, {b, a}} {
			publisher, operator := pair[0], pair[1]
			ids := strings.Fields(publisher.Publish("--count=3"))
			operator.Command("jobs", "cancel", ids[0])
			operator.Command("jobs", "rm", ids[1])
			reused := fmt.Sprint("reused-", i)
			publishAs(publisher, reused, "FAIL")
			operator.Command("jobs", "cancel", reused)
			publishAs(publisher, reused, "SUCCESS")
			cancelled, want = append(cancelled, ids[0]), append(want, ids[2], reused)
		}
		b.Work()
		b.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", b.RunIDs(), want)
		for _, reader := range []e2e.CLI{a, b} {
			reader.AwaitState("complete", want...)
			e2e.SameIDs(t, "discarded", reader.Tracked("discarded"), cancelled)
		}
	})
}

// publishAs publishes a job with a given id and result.
func publishAs(c e2e.CLI, id, result string) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "job.json")
	if err := os.WriteFile(file, []byte(e2e.Envelope(id, "play.job", `{"do":["`+result+`"]}`)), 0o600); err != nil {
		c.T.Fatal(err)
	}
	c.Command("publish", "--process=play", "--file="+file)
}

func TestClientControlsAHostOfTheOtherRelease(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, client, host e2e.CLI) {
		host.Work()
		if out := client.Publish("--type=report", "--wait-timeout=1m"); !strings.HasSuffix(out, `{"rows":3}`) {
			t.Errorf("waiting for a result printed %s", out)
		}
		code, _, stderr := client.Run(client.Binary, "publish", "--process=play", "--type=play.job", failing, "--wait-timeout=1m")
		if code != 1 || !strings.Contains(stderr, "the script says FAIL") {
			t.Errorf("waiting for a failure: exit code %d: %s", code, stderr)
		}

		running := client.Publish(`--payload={"ms":240000}`)
		client.AwaitState("active", running)
		client.Command("jobs", "cancel", running)
		client.AwaitState("discarded", running)
		if n := e2e.Results(host.ReadLedger(), "CANCELLED")[running]; n != 1 {
			t.Errorf("the handler was cancelled %d times", n)
		}

		delayed := host.Publish("--delay=1h")
		client.Command("jobs", "retry", delayed)
		client.AwaitState("complete", delayed)
	})
}

func TestOldAndNewHostShareAQueueAndStores(t *testing.T) {
	t.Parallel()
	keys := []string{idempotency, "rate_limit: {limit: 200}"}
	onRedisStores(t, storesRelease, keys, shareAQueueAndStores)
	onPostgres(t, keysRelease, keys, shareAQueueAndStores)
	onPostgres(t, heldRelease, keys, shareAQueueAndStores)
	onPostgres(t, addressesRelease, keys, shareAQueueAndStores)
}

func shareAQueueAndStores(t *testing.T, old, current e2e.CLI) {
	migrate(current)
	hosts := []*e2e.Program{old.Work(), current.Work()}
	var ids []string
	publish := func() {
		for _, publisher := range []e2e.CLI{old, current} {
			ids = append(ids, strings.Fields(publisher.Publish("--count=50", `--payload={"ms":20,"do":["RETRY","SUCCESS"]}`))...)
			publisher.Publish("--count=5", "--meta=idempotencyKey=once", `--payload={"ms":200}`)
		}
	}
	for _, host := range hosts {
		e2e.Eventually(t, limit, "each host has run a job", func() bool {
			publish()
			current.AwaitEmpty("play", limit)
			return slices.ContainsFunc(current.ReadLedger(), func(run e2e.Run) bool { return run.PID == host.Cmd.Process.Pid })
		})
	}
	publish()
	hosts[0].Stop(limit)
	current.AwaitEmpty("play", limit)
	old.AwaitState("complete", ids...)
	sameOutput(old, current, "jobs", "ls", "--limit=0")
	if runs := len(current.ReadLedger()); runs != 2*len(ids)+1 {
		t.Errorf("%d runs, want two for each of %d jobs and one for the shared key", runs, len(ids))
	}
	var records []struct {
		ID       string
		Attempts []struct{ Outcome string }
	}
	current.Decode(&records, "jobs", "ls", "--limit=0")
	for _, record := range records {
		if slices.Contains(ids, record.ID) && len(record.Attempts) < 2 {
			t.Errorf("a record has lost an attempt: %+v", record)
		}
	}
}
