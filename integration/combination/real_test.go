package combination

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
)

func TestRealBrokers(t *testing.T) {
	testenv.Full(t)
	_, err := e2e.Stock()
	must(t, err)
	server := testsql.Start(t, testsql.Postgres)
	// A deployment keeps a core busy. More of them would make calls to the stores time out without a fault.
	cores := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i, system := range []struct{ broker, stores string }{
		{"Redis", "Redis"}, {"RabbitMQ", "Redis"}, {"Kafka", "Redis"},
		{"RabbitMQ", "PostgreSQL"}, {"PostgreSQL", "PostgreSQL"}, {"NewestPostgreSQL", "NewestPostgreSQL"}, {"PgBouncer", "PgBouncer"},
	} {
		layouts := []layout{plainQueue}
		if system.broker != "RabbitMQ" && system.broker != "Kafka" {
			layouts = append(layouts, keyedQueue)
		}
		for run := range 2 * len(layouts) {
			seed, queue := 2*i+run%2, layouts[run/2]
			t.Run(fmt.Sprintf("seed=%d,stores=%s,%s", seed, system.stores, queue), func(t *testing.T) {
				t.Parallel()
				e2e.On(t, func(t *testing.T, b e2e.Broker) {
					cores <- struct{}{}
					t.Cleanup(func() { <-cores })
					s := realScenario(seed, b, queue)
					const lag = 3 * time.Second // for a loaded machine; the virtual clock checks exact times
					d := deploy(t, s.settings, b, e2e.Open(t, system.stores), server.Migrated(t))
					play(t, s.steps, d, &history{settings: s.settings, startLag: lag, handlerLag: lag})
				}, system.broker)
			})
		}
	}
}

// layout says how a broker stores the jobs of a queue.
type layout string

const (
	plainQueue layout = "plain"
	keyedQueue layout = "keyed" // ordered for even seeds, and otherwise fair under limits by tenant
)

// realScenario has at least one crash and one store outage. Even seeds turn on every feature.
func realScenario(seed int, b e2e.Broker, queue layout) scenario {
	s := generate(seed, func(_ *rand.Rand, s *settings) {
		s.hosts, s.processes, s.types, s.onOutage = 2, s.processes[:1], []string{"pooled"}, tracking.OutageWait
		if _, inDatabase := b.(*e2e.Postgres); inDatabase {
			s.types = append(s.types, finishingType)
		}
		s.isFair = queue == keyedQueue && seed%2 == 1
		if s.isFair {
			s.limit, s.limitByTenant, s.byTenant = max(s.limit, 1), true, true
		} else if seed%2 == 1 {
			return
		}
		s.idempotency, s.unique, s.rate, s.limit = true, true, 10, max(s.limit, 2)
		s.debounce, s.untilFinished, s.hasWorkflows, s.mapped = true, true, true, true
		if queue == keyedQueue && !s.isFair {
			s.ordering = core.OrderingKey
		}
		s.checkpoints = true
		switch b.(type) {
		case *e2e.Kafka:
			s.ordering = core.OrderingKey
		case *e2e.RabbitMQ:
			s.ordering, s.concurrency = core.OrderingQueue, 1
		}
	})
	s.steps = slices.DeleteFunc(s.steps, func(next step) bool {
		if next.action == actCrash || next.action == actRestart {
			return s.ordering == core.OrderingQueue // RabbitMQ keeps the place of a requeued job only once
		}
		// Package outage covers the faults of real brokers.
		return next.action == actPause || next.server == broker || next.server == deadStore
	})
	for i := range s.steps {
		s.steps[i].duration = min(s.steps[i].duration, time.Second)
	}
	s.steps = slices.Insert(s.steps, len(s.steps)/2, step{action: actCrash})
	s.steps = slices.Insert(s.steps, len(s.steps)*3/4,
		step{action: actOutage, server: []server{stateStore, trackingStore}[seed%2], duration: time.Second})
	return s
}

// deployment is the environment of real servers and OS processes.
type deployment struct {
	*e2e.Lab
	settings
	reportFile string
	db         testsql.DB
	stores     e2e.Broker // only its server is used
	proxies    map[server]*testproxy.Proxy
	programs   []*e2e.Program
	client     *host.Service
	faults     sync.WaitGroup
}

func deploy(t *testing.T, s settings, b, stores e2e.Broker, db testsql.DB) *deployment {
	d := &deployment{Lab: e2e.NewBareLab(t, b), settings: s, db: db, stores: stores}
	d.reportFile = filepath.Join(t.TempDir(), "reports")
	d.proxies = map[server]*testproxy.Proxy{trackingStore: stores.Proxy(t), stateStore: stores.Proxy(t)}
	urlOf := func(store server) string {
		return strings.Replace(stores.URL(), stores.Addr(), d.proxies[store].Addr(), 1)
	}
	self, err := os.Executable()
	must(t, err)
	must(t, os.WriteFile(d.reportFile, nil, 0o600))
	processes := s.config("redis: {lease: 5s, delay_poll: 100ms, sweep: 500ms}", "dead_letter: {driver: sql, database: main}")
	d.Configure(b.Translate(processes+"transports:\n  redis: {url: \"REDIS\"}") + fmt.Sprintf(`
  records: {url: %q}
  keys: {url: %q}
tracking: {transport: records, on_outage: %s}
state: {transport: keys}
databases: {main: {url: %q}}
outbox: {database: main}
handlers: {pooled: {worker: {command: [%q, %q, %q], count: %d}}}
`, urlOf(trackingStore), urlOf(stateStore), s.onOutage, db.URL, self, residentArgument, d.reportFile, poolSize))
	if k, ok := b.(*e2e.Kafka); ok {
		k.Add(t, k.Queue(s.processes[0]), k.Partitions)
	}
	if queues, ok := b.(*e2e.Postgres); ok {
		queues.DB.Exec("CREATE TABLE commits (identity text)")
	}
	for range s.hosts {
		d.programs = append(d.programs, d.start())
	}
	return d
}

func (d *deployment) start() *e2e.Program {
	binary, env := e2e.Stock, []string(nil)
	if queues, ok := d.Broker.(*e2e.Postgres); ok {
		binary, env = os.Executable, []string{"REPORTS=" + d.reportFile, "DATABASE_URL=" + queues.DB.URL}
	}
	p := d.Start(binary, env, "run", "--all")
	e2e.Eventually(d.T, time.Minute, "the host has started", func() bool { return p.Exited() || strings.Contains(p.Stderr.String(), "host.start") })
	return p
}

func (d *deployment) openClient(wrap func(core.Driver) core.Driver) *host.Service {
	transports := all.Transports()
	cfg, err := config.Load(d.ConfigFile, config.Options{Transports: transports})
	must(d.T, err)
	kind, _ := transports.Find(d.Broker.URL())
	driver, err := kind.Open(transport.Endpoint{URL: d.Broker.URL()})
	must(d.T, err)
	d.T.Cleanup(func() { _ = driver.Close(context.Background()) })
	d.client, err = host.Open(cfg, host.Options{
		Transports: transports, Drivers: map[string]core.Driver{d.Broker.Transport(): wrap(driver)}, Logger: slog.New(slog.DiscardHandler),
		Features: features(databases.Feature(databases.Options{Drivers: []database.Driver{postgres.Driver()}})),
	})
	must(d.T, err)
	return d.client
}

func (d *deployment) relay(_ context.Context, _ *host.Service, process string, out core.Outgoing) error {
	queues, inserts := d.Broker.(*e2e.Postgres)
	if inserts {
		d.insert(queues.DB, process, out)
		return nil
	}
	d.db.Exec("INSERT INTO consumer_outbox (process, job, delay_ms) VALUES (?, ?, ?)", process, string(out.Job.Append(nil)), out.Delay.Milliseconds())
	e2e.Eventually(d.T, time.Minute, "the row is relayed", func() bool { return d.db.IsEmpty("consumer_outbox") })
	return nil
}

// insert is relay for a queue in the application's database. It writes the row of WithTx.
func (d *deployment) insert(db testsql.DB, queue string, out core.Outgoing) {
	id := db.Column(fmt.Sprintf(`INSERT INTO consumer_jobs (queue, body, due_at, direct) VALUES ('%s', '\x%x', clock_timestamp() + interval '%d ms', false) RETURNING id`,
		queue, out.Job.Append(nil), out.Delay.Milliseconds()))[0]
	e2e.Eventually(d.T, time.Minute, "the row is reviewed or has run", func() bool { return db.IsEmpty("consumer_jobs WHERE NOT reviewed AND id = " + id) })
}

func (d *deployment) inject(e *event) {
	if e.is(actCrash, actRestart) {
		p := d.programs[e.host]
		e.hostID, e.begin = p.Cmd.Process.Pid, time.Now()
		if e.is(actCrash) {
			p.Kill()
		} else {
			p.Signal(syscall.SIGTERM)
			p.Wait(time.Minute)
		}
		d.programs[e.host] = d.start()
		return
	}
	proxy := d.proxies[e.server]
	if e.is(actOutage) {
		proxy.Refuse(true)
		proxy.Cut()
	} else {
		proxy.Stall(testproxy.ToClient)
	}
	d.faults.Go(func() {
		wait.Sleep(d.T.Context(), e.duration)
		if e.is(actLoseReply) {
			proxy.Cut()
		}
		proxy.Refuse(false)
		proxy.Resume(testproxy.ToClient)
	})
}

// drain also waits for leases and rate buckets to expire. RabbitMQ does not report the jobs that
// a host holds, so the system has to stay idle for a while.
func (d *deployment) drain() {
	d.faults.Wait()
	jobs, err := ops.JobsOf(d.client)
	must(d.T, err)
	reports, since := 0, time.Now()
	e2e.Eventually(d.T, time.Minute, "every record is final and no key is leased", func() bool {
		d.AwaitEmpty(d.processes[0], time.Minute)
		counts, err := jobs.Counts(d.T.Context(), "", "")
		busy := err != nil || slices.ContainsFunc(tracking.States(), func(s tracking.State) bool { return !s.Finished() && counts[s] > 0 })
		for key, value := range d.stateKeys() {
			feature, _, _ := strings.Cut(key, ":")
			busy = busy || strings.HasPrefix(value, "L") || feature == "rate" || feature == "concurrency"
		}
		if n := len(d.reports()); busy || n != reports {
			reports, since = n, time.Now()
		}
		return time.Since(since) > 5*time.Second
	})
}

func (d *deployment) reports() (runs []run) {
	text, err := os.ReadFile(d.reportFile)
	must(d.T, err)
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
		var r run
		must(d.T, json.Unmarshal(line, &r))
		runs = append(runs, r)
	}
	slices.SortStableFunc(runs, func(a, b run) int { return a.Start.Compare(b.Start) })
	return runs
}

func (d *deployment) commits() []string {
	queues, ok := d.Broker.(*e2e.Postgres)
	if !ok {
		return nil
	}
	return queues.DB.Column("SELECT identity FROM commits")
}

func (d *deployment) stateKeys() map[string]string {
	tables, hasTables := d.stores.(*e2e.Postgres)
	if hasTables {
		return keysOfTables(tables.DB)
	}
	keys, client := map[string]string{}, d.stores.(e2e.Redis).Server.Client()
	defer client.Close()
	for _, key := range e2e.Keys(d.T, client, config.DefaultStatePrefix+":v1:*") {
		if value := client.Get(d.T.Context(), key).Val(); value != "" { // it may just have expired
			keys[strings.TrimPrefix(key, config.DefaultStatePrefix+":v1:")] = value
		}
	}
	return keys
}
