package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// If the changelog gains an upgrade step that affects a deploy, add it here.
func TestAFleetIsUpgradedHostByHost(t *testing.T) {
	t.Parallel()
	binary := build(t, lastRelease, workerPackage)
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		store := testredis.Start(t)
		l := e2e.NewPlay(t, e2e.LongSessions(b), "1")
		grantAsReleased(t, store, "consumer", "tracking")
		l.Edit("transports:\n", fmt.Sprintf("transports:\n  store: {url: 'redis://consumer:secret@%s'}\n", store.Addr))
		f := startFleet(l, binary, "store")
		f.replaceHosts()
		f.check()
	}, "Redis", "RabbitMQ", "Kafka")
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		l := e2e.NewPlay(t, e2e.NewEmptyPostgres(t), "1")
		migrate(e2e.CLI{Lab: l, Binary: binary})
		f := startFleet(l, binary, "pg")
		migrate(f.current) // beside the old hosts
		f.replaceHosts()
		f.check()
	})
}

// grantAsReleased gives the user consumer the ACLs of some users in the last release's manual.
func grantAsReleased(t *testing.T, server *testredis.Server, users ...string) {
	page, err := os.ReadFile(filepath.Join(sourceOf(t, lastRelease), "docs/reference/redis.md"))
	testenv.Must(t, err)
	for _, user := range users {
		_, rest, _ := strings.Cut(string(page), "ACL SETUSER "+user+" ")
		rules, _, _ := strings.Cut(rest, "```")
		testenv.Must(t, server.Client().ACLSetUser(t.Context(), "consumer", strings.Fields(rules)...).Err())
	}
}

// fleet is two hosts with a schedule, limits and both stores, and the work that they have been given.
type fleet struct {
	t            *testing.T
	old, current e2e.CLI
	oldHosts     []*e2e.Program
	// Each of the jobs fails once.
	jobs, cancelled []string
	workflows       int
}

// startFleet starts hosts of a release, with their stores on a transport.
func startFleet(l *e2e.Lab, release e2e.Binary, transport string) *fleet {
	l.Extend(idempotency)
	l.Extend("concurrency_limit: {limit: 6}")
	l.Extend("rate_limit: {limit: 500}")
	l.Configure(strings.NewReplacer("handler_timeout: 2s", "handler_timeout: 5m", "lease: 2s", "lease: 1m").Replace(l.ReadConfig()))
	l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n%s", transport, everySecond))
	f := &fleet{t: l.T, old: e2e.CLI{Lab: l, Binary: release}, current: e2e.CLI{Lab: l, Binary: e2e.Worker}}
	f.oldHosts = []*e2e.Program{f.work(f.old), f.work(f.old)}
	return f
}

func (f *fleet) work(c e2e.CLI) *e2e.Program {
	host := c.Work()
	e2e.AwaitLog(f.t, limit, host, "process.ready")
	return host
}

// load publishes jobs and a workflow, and has an operator cancel one job.
func (f *fleet) load(publisher, operator e2e.CLI) {
	f.jobs = append(f.jobs, strings.Fields(publisher.Publish("--count=30", `--payload={"ms":100,"do":["RETRY","SUCCESS"]}`))...)
	publisher.Publish("--count=3", "--meta=idempotencyKey=once")
	f.workflows++
	submit(publisher, fmt.Sprint("w", f.workflows),
		"card: {type: play.job, payload: {do: [FAIL]}}",
		"invoice: {type: play.job, needs: [card], when: fallback, payload: {ms: 300}}",
		"ship: {type: play.job, needs: [card, invoice], when: any}")
	delayed := publisher.Publish("--delay=10s")
	operator.Command("jobs", "cancel", delayed)
	f.cancelled = append(f.cancelled, delayed)
}

// replaceHosts keeps jobs in flight throughout. While both releases run, each cancels a job of the other.
func (f *fleet) replaceHosts() {
	f.load(f.old, f.old)
	f.oldHosts[0].Stop(limit)
	f.work(f.current)
	f.load(f.old, f.current)
	f.load(f.current, f.old)
	f.oldHosts[1].Stop(limit)
	f.work(f.current)
	f.load(f.current, f.current)
}

// check expects nothing to be lost, and nothing to run more often than its script says.
func (f *fleet) check() {
	const stepsOfAWorkflow = 3
	awaitWorkflows(f.current, "succeeded", f.workflows)
	f.current.AwaitState("complete", f.jobs...)
	f.current.Command("schedules", "pause", "tick")
	f.current.AwaitEmpty("play", time.Minute)
	wantEachTickOnce(f.current)
	runs := map[string]int{}
	others := 0
	for _, id := range f.current.RunIDs() {
		runs[id]++
		if !slices.Contains(f.jobs, id) && !strings.HasPrefix(id, "sched_") {
			others++
		}
	}
	for _, id := range f.jobs {
		if runs[id] != 2 {
			f.t.Errorf("job %s has run %d times, want 2", id, runs[id])
		}
	}
	for _, id := range f.cancelled {
		if runs[id] > 0 {
			f.t.Errorf("job %s has run although it was cancelled", id)
		}
	}
	if others != stepsOfAWorkflow*f.workflows+1 {
		f.t.Errorf("%d further runs, want one for each step of %d workflows, and one for the shared key", others, f.workflows)
	}
}
