package stores

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

func TestJobsWaitForTheStateStore(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"idempotency": idempotency, "rate limit": rateLimit} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, store := newLab(t, key), testredis.Start(t)
			l.store("state", store.URL())
			store.Kill()
			l.checkStateOutage("connection refused", store.Restart)
		})
	}
}

func TestMetricsShowAnOutageOfAStateStoreThatNoJobNeeds(t *testing.T) {
	t.Parallel()
	l, store := newLab(t), testredis.Start(t)
	l.store("state", store.URL())
	host := l.Work()
	l.AwaitSuccess(limit, l.push(1)...)
	for range 2 { // The first outage can meet a call of the host's start.
		awaitMetric(t, host, "consumer_state_up", "1")
		store.Kill()
		awaitMetric(t, host, "consumer_state_up", "0")
		store.Restart()
	}
	awaitMetric(t, host, "consumer_state_up", "1")
}

func TestTrackingOutagePolicies(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, policy := range []string{"run", "default"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			l, store := newLab(t), testredis.Start(t, e2e.DurableRedis...)
			l.store("tracking", store.URL(), "on_outage: "+policy)
			l.Configure(strings.Replace(l.ReadConfig(), "on_outage: default, ", "", 1))
			cancelled, deliver := l.holdCancelled()
			store.Kill()
			deliver()
			ids, host := l.push(20), l.Work()
			awaitMetric(t, host, "consumer_tracking_up", "0")
			if policy == "run" {
				ids = append(ids, cancelled)
				l.AwaitEmpty("play", limit)
				e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
			} else {
				time.Sleep(12 * time.Second) // longer than jobs wait under "run"
				e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusServiceUnavailable, limit)
				e2e.SameIDs(t, "runs during the outage", l.RunIDs(), nil)
			}
			store.Restart()
			l.AwaitEmpty("play", limit)
			l.AwaitState("complete", ids...)
			e2e.SameIDs(t, "runs", l.RunIDs(), ids)
			awaitMetric(t, host, "consumer_tracking_up", "1")
			e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
		})
	}
}

func TestPlainOutboxRowsPassAUniqueRowDuringAStateOutage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, store, db := newLab(t), testredis.Start(t), testsql.Start(t, testsql.Postgres).Migrated(t)
	l.store("state", store.URL())
	l.Append(fmt.Sprintf("databases: {main: {url: %q}}\noutbox: {database: main}\n", db.URL))
	store.Kill()
	const insert = "INSERT INTO consumer_outbox (process, job) VALUES ('play', ?)"
	db.Exec(insert, `{"jobId":"unique","jobType":"play.job","meta":{"uniqueKey":"k"}}`)
	var plain []string
	for i := range 20 {
		plain = append(plain, fmt.Sprint("plain-", i))
		db.Exec(insert, e2e.Envelope(plain[i], "play.job", "{}"))
	}
	l.Work()
	l.AwaitSuccess(limit, plain...)
	e2e.SameIDs(t, "runs during the outage", l.RunIDs(), plain)
	store.Restart()
	l.AwaitSuccess(limit, "unique")
	e2e.SameIDs(t, "runs", l.RunIDs(), append(plain, "unique"))
}

func TestDoctorReportsStoreProblems(t *testing.T) {
	t.Parallel()
	const evict = "CONFIG SET maxmemory 100mb maxmemory-policy "
	for name, c := range map[string]struct {
		section, command   string // without a command, the store is down
		code               int
		severity, mentions string
	}{
		"state evicts":          {"state", evict + "volatile-lru", 0, "warning", "volatile-lru"},
		"state without SET":     {"state", "ACL SETUSER default -set", 1, "error", "ACL"},
		"state not persistent":  {"state", "CONFIG SET appendonly no", 0, "warning", "appendonly"},
		"state full":            {"state", fill, 0, "warning", "maxmemory"},
		"state down":            {"state", "", 69, "error", "refused"},
		"tracking evicts":       {"tracking", evict + "allkeys-lru", 0, "warning", "allkeys-lru"},
		"tracking without XADD": {"tracking", "ACL SETUSER default -xadd", 1, "error", "+xadd"},
		"tracking down":         {"tracking", "", 69, "error", "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, store := newLabOn(t, e2e.NewRedis(testredis.Start(t, e2e.DurableRedis...))), testredis.Start(t, e2e.DurableRedis...)
			l.store(c.section, store.URL())
			if c.command == "" {
				store.Kill()
			} else {
				do(t, store, c.command)
			}
			type finding struct{ Check, Severity, Message, Fix string }
			var findings []finding
			code, out, _ := l.Run(e2e.Worker, "doctor", "-o", "json")
			err := json.Unmarshal([]byte(out), &findings)
			if err != nil || code != c.code || !slices.ContainsFunc(findings, func(f finding) bool {
				return f.Check == c.section && f.Severity == c.severity && strings.Contains(f.Message+f.Fix, c.mentions)
			}) {
				t.Errorf("want %+v, got exit code %d, %v, %+v", c, code, err, findings)
			}
		})
	}
}
