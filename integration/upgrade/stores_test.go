package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	idempotency = "idempotency: {ttl: 1h}"
	failing     = `--payload={"do":["FAIL"],"text":"größer <&>"}`
	everySecond = "schedules: {tick: {every: 1s, process: play, type: play.job, missed: all}}\n"
	tickLayout  = "sched_tick_20060102T150405Z"
)

func TestOldRecordsOpenWhole(t *testing.T) {
	t.Parallel()
	fromEachStore(t, storesRelease, nil, openOldRecords)
}

func openOldRecords(t *testing.T, old, current e2e.CLI) {
	old.Edit("base_delay: 100ms", "base_delay: 5m")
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
	commands := [][]string{{"jobs", "logs", ids["complete"]}}
	for _, id := range ids {
		commands = append(commands, []string{"jobs", "show", id})
	}
	before := remember(old, commands...)
	migrate(current)
	before.expectOf(current)
	for state, id := range ids {
		e2e.SameIDs(t, state, current.Tracked(state), []string{id})
	}

	current.Command("jobs", "retry", ids["delayed"], ids["dead"])
	current.Edit("tracking: {", "tracking: {state_retention: {discarded: 1s}, ")
	current.Work()
	current.AwaitState("complete", ids["complete"], ids["inactive"], ids["delayed"])
	e2e.Eventually(t, limit, "the dead job has run again and the discarded record has expired", func() bool {
		return e2e.Results(current.ReadLedger(), "FAIL")[ids["dead"]] == 2 && len(current.Tracked("discarded")) == 0
	})
}

func TestIdempotencyAndUniqueKeysHoldAcrossReleases(t *testing.T) {
	t.Parallel()
	fromEachStore(t, storesRelease, []string{idempotency}, holdKeys)
}

func holdKeys(t *testing.T, old, current e2e.CLI) {
	long := strings.Repeat("größer:{x}", 40)
	ids := []string{old.Publish("--meta=idempotencyKey=k", "--meta=uniqueKey=k"), old.Publish("--meta=idempotencyKey="+long, "--meta=uniqueKey="+long)}
	host := old.Work()
	old.AwaitEmpty("play", limit)
	host.Stop(limit)
	migrate(current)
	for i, key := range []string{"k", long} {
		if got := current.Publish("--meta=uniqueKey=" + key); got != ids[i] {
			t.Errorf("a duplicate of %s was published as %s", ids[i], got)
		}
		current.Publish("--meta=idempotencyKey=" + key)
	}
	current.Work()
	current.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", current.RunIDs(), ids)
}

func TestOldCancellationsHold(t *testing.T) {
	t.Parallel()
	fromEachStore(t, storesRelease, nil, func(t *testing.T, old, current e2e.CLI) {
		var cancelled, want []string
		published := map[string][]string{}
		for _, operator := range []string{"old", "current"} {
			published[operator] = strings.Fields(old.Publish("--count=3"))
			publishAs(old, "reused-"+operator, "FAIL")
		}
		cancelWith := func(c e2e.CLI, operator string) {
			ids, reused := published[operator], "reused-"+operator
			c.Command("jobs", "cancel", ids[0], reused)
			c.Command("jobs", "rm", ids[1])
			publishAs(c, reused, "SUCCESS")
			cancelled = append(cancelled, ids[0])
			want = append(want, ids[2], reused)
		}
		cancelWith(old, "old")
		migrate(current)
		cancelWith(current, "current")
		current.Work()
		current.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", current.RunIDs(), want)
		current.AwaitState("complete", want...)
		e2e.SameIDs(t, "discarded", current.Tracked("discarded"), cancelled)
	})
}

// publishAs publishes a job with a given id and result.
func publishAs(c e2e.CLI, id, result string) {
	c.T.Helper()
	file := filepath.Join(c.T.TempDir(), "job.json")
	testenv.Must(c.T, os.WriteFile(file, []byte(e2e.Envelope(id, "play.job", `{"do":["`+result+`"]}`)), 0o600))
	c.Command("publish", "--process=play", "--file="+file)
}

func TestCancellingAnOldJobFreesItsUniqueKey(t *testing.T) {
	t.Parallel()
	old, current := deploy(t)
	var replacements []string
	for _, command := range []string{"cancel", "rm"} {
		key := "--meta=uniqueKey=" + command
		current.Command("jobs", command, old.Publish(key))
		replacements = append(replacements, current.Publish(key))
	}
	// The old release left the key taken, so the job is cancelled a second time.
	id := old.Publish("--meta=uniqueKey=twice")
	old.Command("jobs", "cancel", id)
	current.Command("jobs", "cancel", id)
	replacements = append(replacements, current.Publish("--meta=uniqueKey=twice"))
	current.Work()
	current.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", current.RunIDs(), replacements)
}

func TestScheduleContinuesFromItsOldPosition(t *testing.T) {
	t.Parallel()
	onRedis(t, storesRelease, nil, continueSchedule)
	fromKeysRelease(t, nil, continueSchedule)
}

func continueSchedule(t *testing.T, old, current e2e.CLI) {
	old.Append(everySecond)
	awaitTick := func() {
		later := time.Now().Add(2 * time.Second).UTC().Format(tickLayout)
		e2e.Eventually(t, limit, "further ticks", func() bool { return slices.Max(append(old.RunIDs(), "")) >= later })
	}
	host := old.Work()
	awaitTick()
	host.Stop(limit)
	time.Sleep(3 * time.Second) // only the stored position tells of these ticks
	migrate(current)
	current.Work()
	awaitTick()
	wantEachTickOnce(current)
}

// wantEachTickOnce expects one run for each second from the first tick to the latest that has run.
func wantEachTickOnce(c e2e.CLI) {
	t := c.T
	t.Helper()
	ticks := func() []string {
		return slices.DeleteFunc(c.RunIDs(), func(id string) bool { return !strings.HasPrefix(id, "sched_") })
	}
	ran := ticks()
	tick, err := time.Parse(tickLayout, slices.Min(ran))
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for ; tick.Format(tickLayout) <= slices.Max(ran); tick = tick.Add(time.Second) {
		want = append(want, tick.Format(tickLayout))
	}
	c.AwaitSuccess(limit, want...)
	e2e.SameIDs(t, "ticks", slices.DeleteFunc(ticks(), func(id string) bool { return id > slices.Max(want) }), want)
}
