// Package stores tests the state and tracking stores on a Redis that is full, down or restricted, and
// the outbox and dead letters on real SQL databases (sql_*).
package stores

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const limit = 20 * time.Second

// Keys of the process.
const (
	idempotency = "idempotency: {ttl: 1h}"
	rateLimit   = "rate_limit: {limit: 100000, burst: 1000, by: meta.tenantId}"
)

// lab is the process play with an admin server.
type lab struct {
	e2e.CLI
	pushed int
}

func newLab(t *testing.T, keys ...string) *lab {
	return newLabOn(t, e2e.NewRedis(testredis.Start(t)), keys...)
}

func newLabOn(t *testing.T, b e2e.Broker, keys ...string) *lab {
	l := &lab{CLI: e2e.CLI{Lab: e2e.NewAdmin(t, b), Binary: e2e.Worker}}
	for _, key := range keys {
		l.Extend(key)
	}
	// A loaded machine must not cause repeats.
	l.Configure(strings.NewReplacer("lease: 2s", "lease: 1m", "handler_timeout: 2s", "handler_timeout: 1m").Replace(l.ReadConfig()))
	return l
}

// store adds the section state or tracking, with a transport of the same name.
func (l *lab) store(section, url string, keys ...string) {
	l.Edit("transports:\n", fmt.Sprintf("transports:\n  %s: {url: %q}\n", section, url))
	l.Append(fmt.Sprintf("%s: {%s}\n", section, strings.Join(append(keys, "transport: "+section), ", ")))
}

// push stores n new jobs as a foreign producer would.
func (l *lab) push(n int) []string {
	l.pushed += n
	return l.Push("play", "play.job", l.pushed-n, n, func(int) string { return padded(1000) })
}

// holdCancelled publishes and cancels a job, and keeps it off the idle queue until deliver is called.
func (l *lab) holdCancelled() (id string, deliver func()) {
	id = l.Publish()
	l.Command("jobs", "cancel", id)
	body := do(l.T, l.Server, "LPOP dq:ready:{play}").(string)
	return id, func() { l.Broker.Push(l.T, "play", []string{body}) }
}

func padded(size int) string { return `{"pad":"` + strings.Repeat("x", size) + `"}` }

func do(t *testing.T, server *testredis.Server, command string) any {
	t.Helper()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	reply, err := server.Client().Do(t.Context(), args...).Result()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return reply
}

func awaitMetric(t *testing.T, host *e2e.Program, name, value string) {
	t.Helper()
	e2e.Eventually(t, limit, name+" is "+value, func() bool {
		_, page := e2e.Get(host.AdminAddr(), "/metrics")
		return slices.ContainsFunc(strings.Split(page, "\n"), func(line string) bool {
			return strings.HasPrefix(line, name) && strings.HasSuffix(line, " "+value)
		})
	})
}

// checkStateOutage expects a new host to start nothing and to name the cause until repair is called.
func (l *lab) checkStateOutage(cause string, repair func()) {
	t, ids, host := l.T, l.push(20), l.Work()
	e2e.Eventually(t, limit, "the host is not ready and logs "+cause, func() bool {
		status, _ := e2e.Get(host.AdminAddr(), "/readyz")
		return status == http.StatusServiceUnavailable && strings.Contains(host.Stderr.String(), cause)
	})
	awaitMetric(t, host, "consumer_state_up", "0")
	time.Sleep(2 * time.Second) // several retries
	if status, _ := e2e.Get(host.AdminAddr(), "/readyz"); status != http.StatusServiceUnavailable {
		t.Errorf("/readyz answers %d during the outage", status)
	}
	if n := len(host.Outages("state.unavailable")); n != 1 {
		t.Errorf("the outage was logged %d times", n)
	}
	e2e.SameIDs(t, "runs during the outage", l.RunIDs(), nil)
	repair()
	l.AwaitSuccess(limit, ids...)
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, limit)
	awaitMetric(t, host, "consumer_state_up", "1")
	for _, run := range l.ReadLedger() {
		if run.Attempt != 1 {
			t.Errorf("job %s ran as attempt %d", run.ID, run.Attempt)
		}
	}
}
