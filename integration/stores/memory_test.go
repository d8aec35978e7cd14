package stores

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// fill makes a server refuse writes, however much is deleted from it.
const fill = "CONFIG SET maxmemory 1"

func TestWorkerDrainsAFullRedisThatHoldsItsStores(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ keys, stores []string }{
		"idempotency":  {[]string{idempotency}, []string{"state"}},
		"rate limit":   {[]string{rateLimit}, []string{"state"}},
		"all features": {[]string{idempotency, rateLimit}, []string{"state", "tracking"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, c.keys...)
			for _, section := range c.stores {
				l.store(section, l.Server.URL())
			}
			ids := l.push(1000)
			do(t, l.Server, fill)
			l.Work()
			l.AwaitEmpty("play", limit)
			e2e.SameIDs(t, "runs", l.RunIDs(), ids)
		})
	}
}

func TestOldestFinishedRecordsGiveWay(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, where := range []string{"broker", "separate"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			l := newLab(t)
			store := l.Server
			if where == "separate" {
				store = testredis.Start(t)
			}
			do(t, store, "CONFIG SET maxmemory 6mb")
			l.store("tracking", store.URL())
			_, deliver := l.holdCancelled()
			delayed, host := l.Publish("--delay=1h"), l.Work()
			do(t, l.Server, "DEL dq:delay:{play}") // lets the queue become empty
			var ids []string
			for range 25 { // 8 MB in all
				ids = append(ids, strings.Fields(l.Publish("--count=40", "--payload="+padded(8000)))...)
				l.AwaitEmpty("play", limit)
			}
			kept := l.Tracked("complete")
			if len(kept) == 0 || len(kept) >= len(ids) {
				t.Fatalf("%d of %d records are kept", len(kept), len(ids))
			}
			// The jobs of one batch are recorded in any order.
			newest := ids[max(len(ids)-len(kept)-40, 0):]
			if i := slices.IndexFunc(kept, func(id string) bool { return !slices.Contains(newest, id) }); i >= 0 {
				t.Errorf("record %s outlived newer ones", kept[i])
			}
			if len(host.Entries("tracking.evicting")) == 0 {
				t.Error("the host did not warn")
			}
			l.wantRetentionWarning("deleted before the end of their retention")
			l.Command("jobs", "rm", kept[0])
			l.AwaitState("delayed", delayed)
			deliver()
			l.AwaitEmpty("play", limit)
			e2e.SameIDs(t, "runs", l.RunIDs(), ids)
		})
	}
}

func (l *lab) wantRetentionWarning(text string) {
	l.T.Helper()
	for _, command := range []string{"status", "doctor"} {
		_, output, _ := l.Run(l.Binary, command)
		if !strings.Contains(strings.Join(strings.Fields(output), " "), text) {
			l.T.Errorf("%s does not say %q:\n%s", command, text, output)
		}
	}
}

func TestARetentionThatWillNotFitIsReportedAndCanBeBounded(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, store := newLab(t), testredis.Start(t, "--maxmemory", "16mb")
	l.store("tracking", store.URL(), "retention: 24h")
	l.Publish("--count=600", "--payload="+padded(8000))
	host := l.Work()
	l.AwaitEmpty("play", limit)
	host.Stop(limit)
	l.wantRetentionWarning("will need about")

	l.Edit("retention: 24h", "retention: 24h, max_complete: 50")
	l.Work()
	l.Publish()
	e2e.Eventually(t, limit, "the surplus is deleted", func() bool { return len(l.Tracked("complete")) == 50 })
}

func TestFullTrackingStoreStillListsCancelsAndRunsJobs(t *testing.T) {
	t.Parallel()
	l, store := newLab(t), testredis.Start(t)
	l.store("tracking", store.URL())
	ids := strings.Fields(l.Publish("--count=3"))
	do(t, store, fill)
	e2e.SameIDs(t, "records", l.Tracked("inactive"), ids)
	l.Command("jobs", "cancel", ids[0])
	l.Command("jobs", "rm", ids[1])
	want := []string{ids[2], l.Publish()}
	host := l.Work()
	l.AwaitEmpty("play", limit)
	e2e.SameIDs(t, "runs", l.RunIDs(), want)
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
}

func TestFullStateStoreBesideARedisBrokerStillDiscardsDuplicates(t *testing.T) {
	t.Parallel()
	l, store := newLab(t, idempotency), testredis.Start(t)
	l.store("state", store.URL())
	do(t, store, fill)
	l.Publish("--count=5", "--meta=idempotencyKey=k")
	l.Work()
	l.AwaitEmpty("play", limit)
	if runs := l.RunIDs(); len(runs) != 1 {
		t.Errorf("ran %v, want one job", runs)
	}
}

func TestFullStateStoreBesideAnotherBrokerIsAnOutage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, store := newLabOn(t, e2e.NewRabbitMQ(t, testrabbit.V3, "quorum"), idempotency), testredis.Start(t)
	l.store("state", store.URL())
	do(t, store, fill)
	l.checkStateOutage("OOM", func() { do(t, store, "CONFIG SET maxmemory 0") })
}

func TestLowerRetentionExpiresExistingRecords(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.store("tracking", l.Server.URL(), "retention: 24h")
	host := l.Work()
	l.AwaitState("complete", l.push(200)...)
	l.AwaitState("dead", l.Publish(`--payload={"do":["FAIL"]}`))
	host.Stop(limit)
	l.Edit("retention: 24h", "retention: 1s")
	l.Work()
	e2e.Eventually(t, limit, "only the counters are left", func() bool {
		return slices.Equal(e2e.Keys(t, l.Client, "{tracking}:*"), []string{"{tracking}:counters"})
	})
}
