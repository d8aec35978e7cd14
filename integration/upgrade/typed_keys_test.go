package upgrade

import (
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// A key of typesRelease or later belongs to the type of its job. An older one holds for every type.

const (
	ownType   = "--type=play.job"
	otherType = "--type=play.other"
)

func hasTypedKeys(release string) bool { return slices.Contains(since(typesRelease), release) }

// onBothKindsOfKeys has the last release without typed keys and the first with them in the default tier.
func onBothKindsOfKeys(t *testing.T, test upgradeTest) {
	onStores(t, []string{manifestRelease}, test)
	onStores(t, since(typesRelease), test)
}

func TestAnOldUniqueKeyHoldsUntilItIsFreed(t *testing.T) {
	t.Parallel()
	onBothKindsOfKeys(t, func(t *testing.T, u *upgrade) {
		flags := map[string][]string{
			"runs":      {"--meta=uniqueKey=runs", "--meta=uniqueUntil=finished"},
			"cancelled": {"--meta=uniqueKey=cancelled", "--meta=uniqueUntil=finished"},
			"window":    {"--meta=uniqueKey=window"},
		}
		owners := map[string]string{}
		u.restore("unique", notes{"owners": &owners}, func(old e2e.CLI) {
			for name := range flags {
				owners[name] = old.Publish(flags[name]...)
			}
		})
		migrate(u.CLI)
		holds := func(name, jobType string) bool { return u.Publish(append(flags[name], jobType)...) == owners[name] }
		duplicateType := otherType
		if hasTypedKeys(u.release) {
			duplicateType = ownType
			if holds("window", otherType) {
				t.Error("the key holds for another type")
			}
		}
		for name := range flags {
			if !holds(name, duplicateType) {
				t.Errorf("the key %s does not hold", name)
			}
		}
		u.Command("jobs", "cancel", owners["cancelled"], owners["window"])
		u.Work()
		u.AwaitState("complete", owners["runs"])
		for name := range flags {
			e2e.Eventually(t, limit, "the key "+name+" is free", func() bool { return !holds(name, duplicateType) })
		}
	})
}

func TestAnOldIdempotencyKeyHoldsUntilItExpires(t *testing.T) {
	t.Parallel()
	onBothKindsOfKeys(t, func(t *testing.T, u *upgrade) {
		var want []string
		u.restore("idempotency", notes{"ran": &want}, func(old e2e.CLI) {
			old.Extend(idempotency)
			want = append(want, old.Publish("--meta=idempotencyKey=kept"))
			runUntilEmpty(old)
			old.Edit("ttl: 1h", "ttl: 1m")
			want = append(want, old.Publish("--meta=idempotencyKey=expired"))
			runUntilEmpty(old)
			u.resumeAt = time.Now().Add(time.Minute)
		})
		migrate(u.CLI)
		u.Publish("--meta=idempotencyKey=kept", ownType)
		ofOtherType := u.Publish("--meta=idempotencyKey=kept", otherType)
		if hasTypedKeys(u.release) {
			want = append(want, ofOtherType)
		}
		want = append(want, u.Publish("--meta=idempotencyKey=expired", ownType), u.Publish("--meta=idempotencyKey=expired", otherType))
		u.Work()
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), want)
	})
}

func TestAnOldJobThatHasYieldedKeepsItsIdempotencyKey(t *testing.T) {
	t.Parallel()
	onStores(t, andRecent(manifestRelease), func(_ *testing.T, u *upgrade) {
		u.Extend("idempotency: {}")
		var yielded string
		u.restore("idempotency-yielded", notes{"yielded": &yielded}, func(old e2e.CLI) {
			yielded = old.Publish("--meta=idempotencyKey=k", `--payload={"import":{"ms":10}}`)
			host := old.Work()
			old.AwaitRows(yielded, 5)
			host.Stop(limit)
		})
		migrate(u.CLI)
		duplicate := u.Publish("--meta=idempotencyKey=k")
		u.Work()
		u.AwaitMoreRows(yielded, 5)
		u.Mark("end")
		u.AwaitState("complete", yielded)
		u.AwaitState("discarded", duplicate)
		u.WantEachRowOnce(yielded)
	})
}

func TestOldBurstsEndWithOneRun(t *testing.T) {
	t.Parallel()
	onBothKindsOfKeys(t, func(t *testing.T, u *upgrade) {
		u.Extend("debounce: {wait: 100ms, max_wait: 1h}")
		var lastOfOwnType, lastOfAll string
		u.restore("debounce", notes{"lastOfOwnType": &lastOfOwnType, "lastOfAll": &lastOfAll}, func(old e2e.CLI) {
			old.Publish("--meta=debounceKey=old", "--count=2")
			lastOfOwnType = old.Publish("--meta=debounceKey=old")
			lastOfAll = old.Publish("--meta=debounceKey=old", otherType)
			old.Publish("--meta=debounceKey=continued")
		})
		migrate(u.CLI)
		want := []string{lastOfAll, u.Publish("--meta=debounceKey=continued"), u.Publish("--meta=debounceKey=old", "--type=play.third")}
		if hasTypedKeys(u.release) {
			want = append(want, lastOfOwnType)
		}
		u.Work()
		u.AwaitEmpty("play", limit)
		e2e.SameIDs(t, "runs", u.RunIDs(), want)
	})
}
