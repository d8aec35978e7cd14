package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const failing = `--payload={"do":["FAIL"],"text":"größer <&>"}`

func TestOldRecordsOpenWhole(t *testing.T) {
	t.Parallel()
	// The default tier has the last release, and each that has changed the layout of a record.
	quick := map[string][]string{
		"Redis":      {workflowsRelease, addressesRelease, lastRelease},
		"PostgreSQL": {keysRelease, lastRelease},
	}
	matrix{releases: since(storesRelease), brokers: storeBrokers, quick: quick}.runWithStores(t, func(t *testing.T, u *upgrade) {
		u.Edit("base_delay: 100ms", "base_delay: 5m")
		var ids map[string]string // by state
		var before outputs
		u.restore("records", notes{"ids": &ids, "before": &before}, func(old e2e.CLI) {
			ids = publishInEachState(old)
			commands := [][]string{{"jobs", "logs", ids["complete"]}}
			for _, id := range ids {
				commands = append(commands, []string{"jobs", "show", id})
			}
			before = remember(old, commands...)
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		for state, id := range ids {
			e2e.SameIDs(t, state, u.Tracked(state), []string{id})
		}

		u.Command("jobs", "retry", ids["delayed"], ids["dead"])
		u.Edit("tracking: {", "tracking: {state_retention: {discarded: 1s}, ")
		u.Work()
		u.AwaitState("complete", ids["complete"], ids["inactive"], ids["delayed"])
		e2e.Eventually(t, limit, "the dead job has run again and the discarded record has expired", func() bool {
			return e2e.Results(u.ReadLedger(), "FAIL")[ids["dead"]] == 2 && len(u.Tracked("discarded")) == 0
		})
	})
}

func publishInEachState(old e2e.CLI) map[string]string {
	ids := map[string]string{
		"complete":  old.Publish("--type=report", "--meta=tenantId=t1"),
		"dead":      old.Publish(failing),
		"failed":    old.Publish(`--payload={"do":["RETRY"]}`),
		"discarded": old.Publish(`--payload={"do":["DISCARD"]}`),
		"delayed":   old.Publish("--delay=1h"),
	}
	host := old.Work()
	for state, id := range ids {
		old.AwaitState(state, id)
	}
	host.Stop(limit)
	ids["inactive"] = old.Publish()
	return ids
}

// A record on Redis stores a long error once, and its further attempts refer to that.
func TestAnOldRepeatedErrorBelongsToEachAttempt(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(), func(t *testing.T, u *upgrade) {
		const cause = "the gateway has not answered within its time limit"
		u.Append(`  timeout: {exec: {command: [printf, '%s\n', '{"status":"RETRY","error":"` + cause + `"}']}}` + "\n")
		var id string
		var before outputs
		u.restore("repeated-error", notes{"id": &id, "before": &before}, func(old e2e.CLI) {
			id = old.Publish("--type=timeout")
			host := old.Work()
			old.AwaitState("dead", id)
			host.Stop(limit)
			before = remember(old, []string{"jobs", "show", id})
		})
		migrate(u.CLI)
		before.expectOf(u.CLI)
		shown := u.Command("jobs", "show", id, "-o", "json")
		if strings.Count(shown, cause) != 1+3 {
			t.Errorf("want the error in the record and in its three attempts: %s", shown)
		}
	})
}

func TestOldCancellationsHold(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(storesRelease, workflowsRelease, postgresRelease, keysRelease, addressesRelease), func(t *testing.T, u *upgrade) {
		// published has three jobs for the old release to change, and three for the current build.
		published := map[string][]string{}
		cancelWith := func(c e2e.CLI, operator string) {
			ids := published[operator]
			reused := "reused-" + operator
			c.Command("jobs", "cancel", ids[0], reused)
			c.Command("jobs", "rm", ids[1])
			publishAs(c, reused, "SUCCESS")
		}
		u.restore("cancellations", notes{"published": &published}, func(old e2e.CLI) {
			for _, operator := range []string{"old", "current"} {
				published[operator] = strings.Fields(old.Publish("--count=3"))
				publishAs(old, "reused-"+operator, "FAIL")
			}
			cancelWith(old, "old")
		})
		migrate(u.CLI)
		cancelWith(u.CLI, "current")
		var cancelled, want []string
		for operator, ids := range published {
			cancelled = append(cancelled, ids[0])
			want = append(want, ids[2], "reused-"+operator)
		}
		u.Work()
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), want)
		u.AwaitState("complete", want...)
		e2e.SameIDs(t, "discarded", u.Tracked("discarded"), cancelled)
	})
}

// publishAs publishes a job with a given id and result.
func publishAs(c e2e.CLI, id, result string) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "job.json")
	testenv.Must(c.T, os.WriteFile(file, []byte(e2e.Envelope(id, "play.job", `{"do":["`+result+`"]}`)), 0o600))
	c.Command("publish", "--process=play", "--file="+file)
}
