package upgrade

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

const otherType = "--type=play.other"

func TestAnOldUniqueKeyHoldsForEveryTypeUntilItIsFreed(t *testing.T) {
	t.Parallel()
	onBothStores(t, nil, func(t *testing.T, old, current e2e.CLI) {
		flags := map[string][]string{
			"runs":      {"--meta=uniqueKey=runs", "--meta=uniqueUntil=finished"},
			"cancelled": {"--meta=uniqueKey=cancelled", "--meta=uniqueUntil=finished"},
			"window":    {"--meta=uniqueKey=window"},
		}
		owners := map[string]string{}
		for name := range flags {
			owners[name] = old.Publish(flags[name]...)
		}
		migrate(current)
		isTaken := func(name string) bool { return current.Publish(append(flags[name], otherType)...) == owners[name] }
		for name := range flags {
			if !isTaken(name) {
				t.Errorf("the key %s does not hold", name)
			}
		}
		current.Command("jobs", "cancel", owners["cancelled"], owners["window"])
		current.Work()
		current.AwaitState("complete", owners["runs"])
		for name := range flags {
			e2e.Eventually(t, limit, "the key "+name+" is free", func() bool { return !isTaken(name) })
		}
	}, lastRelease)
}

func TestAnOldIdempotencyKeyHoldsForEveryTypeUntilItExpires(t *testing.T) {
	t.Parallel()
	onBothStores(t, []string{"idempotency: {ttl: 1h}"}, func(t *testing.T, old, current e2e.CLI) {
		run := func(key string) (id string) {
			id = old.Publish("--meta=idempotencyKey=" + key)
			host := old.Work()
			old.AwaitEmpty("play", limit)
			host.Stop(limit)
			return id
		}
		want := []string{run("kept")}
		old.Edit("ttl: 1h", "ttl: 100ms")
		want = append(want, run("expired"))
		time.Sleep(100 * time.Millisecond)

		migrate(current)
		current.Edit("idempotency: {ttl: 100ms}", "")
		current.Publish("--meta=idempotencyKey=kept", otherType)
		want = append(want, current.Publish("--meta=idempotencyKey=expired", otherType))
		current.Work()
		current.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", current.RunIDs(), want)
	}, lastRelease)
}

func TestAnOldJobThatHasYieldedKeepsItsIdempotencyKey(t *testing.T) {
	t.Parallel()
	onBothStores(t, []string{"idempotency: {}"}, func(t *testing.T, old, current e2e.CLI) {
		yielded := old.Publish("--meta=idempotencyKey=k", `--payload={"import":{"ms":10}}`)
		host := old.Work()
		old.AwaitRows(yielded, 5)
		host.Stop(limit)

		migrate(current)
		duplicate := current.Publish("--meta=idempotencyKey=k")
		current.Work()
		current.AwaitMoreRows(yielded, 5)
		current.Mark("end")
		current.AwaitState("complete", yielded)
		current.AwaitState("discarded", duplicate)
		current.WantEachRowOnce(yielded)
	}, lastRelease)
}

func TestOldBurstsEndWithOneRun(t *testing.T) {
	t.Parallel()
	onBothStores(t, []string{"debounce: {wait: 100ms, max_wait: 1h}"}, func(t *testing.T, old, current e2e.CLI) {
		old.Publish("--meta=debounceKey=old", "--count=3")
		want := []string{old.Publish("--meta=debounceKey=old", otherType)}
		old.Publish("--meta=debounceKey=continued")

		migrate(current)
		want = append(want, current.Publish("--meta=debounceKey=continued"), current.Publish("--meta=debounceKey=old", "--type=play.third"))
		current.Work()
		current.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", current.RunIDs(), want)
	}, lastRelease)
}
