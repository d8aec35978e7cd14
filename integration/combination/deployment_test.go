package combination

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
)

// deployment is the environment of real servers and OS processes.
type deployment struct {
	*e2e.Lab
	settings
	reportFile string
	read       []report
	readBytes  int
	db         testsql.DB
	stores     e2e.Broker // only its server is used
	proxies    map[server]*testproxy.Proxy
	programs   []*e2e.Program
	client     *wiring.Service
	app        *application // nil until a step needs it
	faults     sync.WaitGroup
	// planned ends with the latest fault of the plan.
	planned sync.WaitGroup
}

func deploy(t *testing.T, s settings, b e2e.Broker, stores string, db testsql.DB) *deployment {
	d := &deployment{Lab: e2e.NewBareLab(t, b), settings: s, db: db, stores: b}
	d.proxies = map[server]*testproxy.Proxy{broker: b.Proxy(t)}
	storesAddr := d.proxies[broker].Addr()
	if stores != onBroker {
		d.stores = e2e.Open(t, stores)
		storesAddr = d.stores.Addr()
	}
	d.proxies[trackingStore] = testproxy.Start(t, storesAddr)
	d.proxies[stateStore] = testproxy.Start(t, storesAddr)
	d.reportFile = filepath.Join(t.TempDir(), "reports")
	testenv.Must(t, os.WriteFile(d.reportFile, nil, 0o600))
	d.configure(s.atStart())
	if k, ok := b.(*e2e.Kafka); ok {
		k.Add(t, k.Queue(s.processes[0]), k.Partitions)
	}
	if queues, ok := b.(*e2e.Postgres); ok {
		queues.DB.Exec("CREATE TABLE commits (identity text)")
	}
	for range s.hosts {
		d.programs = append(d.programs, d.start())
	}
	t.Cleanup(d.faults.Wait)
	return d
}

// urlOf returns the URL of a server's proxy.
func (d *deployment) urlOf(s server) string {
	target := d.stores
	if s == broker {
		target = d.Broker
	}
	return strings.Replace(target.URL(), target.Addr(), d.proxies[s].Addr(), 1)
}

func (d *deployment) configure(s settings) {
	self, err := os.Executable()
	testenv.Must(d.T, err)
	workers := fmt.Sprintf("command: [%q, %q, %q]", self, residentArgument, d.reportFile)
	if d.attachesWorkers() {
		workers = `socket: "${` + socketVariable + `:-unused}"`
	}
	processes := s.config(fmt.Sprintf("redis: {lease: %s, delay_poll: 100ms, sweep: 500ms}", shortLease), "dead_letter: {driver: sql, database: main}",
		"accept: [priority]")
	edits := strings.NewReplacer(d.Broker.URL(), d.urlOf(broker), "session_timeout: 2s", fmt.Sprint("session_timeout: ", shortLease))
	d.Configure(edits.Replace(d.Broker.Translate(processes+"transports:\n  redis: {url: \"REDIS\"}")) + fmt.Sprintf(`
  records: {url: %q}
  keys: {url: %q}
tracking: {transport: records%s}
state: {transport: keys}
databases: {main: {url: %q}}
outbox: {database: main}
handlers: {pooled: {worker: {%s, count: %d}}}
`, d.urlOf(trackingStore), d.urlOf(stateStore), d.outageKey(), d.db.URL, workers, poolSize))
}

func (d *deployment) start() *e2e.Program {
	db := d.db
	if queues, ok := d.Broker.(*e2e.Postgres); ok {
		db = queues.DB
	}
	p := d.Start(os.Executable, []string{"REPORTS=" + d.reportFile, "DATABASE_URL=" + db.URL})
	e2e.Eventually(d.T, time.Minute, "the host has started", func() bool { return p.Exited() || strings.Contains(p.Stderr.String(), "host.start") })
	if p.Exited() {
		d.T.Fatal("a host has exited at its start")
	}
	return p
}

func (d *deployment) openClient(wrap func(core.Driver) core.Driver) *wiring.Service {
	transports := all.Transports()
	cfg, err := config.Load(d.ConfigFile, config.Options{Transports: transports})
	testenv.Must(d.T, err)
	kind, _ := transports.Find(d.Broker.URL())
	driver, err := kind.Open(transport.Endpoint{URL: d.urlOf(broker)})
	testenv.Must(d.T, err)
	d.T.Cleanup(func() { _ = driver.Close(context.Background()) })
	client, err := wired.Open(cfg, wiring.Options{
		Transports: transports, Drivers: map[string]core.Driver{d.Broker.Transport(): wrap(driver)}, Logger: slog.New(slog.DiscardHandler),
		Databases: sqlOptions(),
	}, features(wired.Named("databases")[0]))
	testenv.Must(d.T, err)
	d.client = cmp.Or(d.client, client)
	return client
}

func (d *deployment) relay(_ context.Context, _ *wiring.Service, process string, out core.Outgoing) error {
	queues, inserts := d.Broker.(*e2e.Postgres)
	if inserts {
		d.planned.Wait()
		d.insert(queues.DB, process, out)
		return nil
	}
	d.db.Exec("INSERT INTO consumer_outbox (process, job, delay_ms) VALUES (?, ?, ?)", process, string(out.Job.Append(nil)), out.Delay.Milliseconds())
	e2e.Eventually(d.T, time.Minute, "the row is relayed", func() bool { return d.db.IsEmpty("consumer_outbox") })
	return nil
}

// insert is relay for a queue in the application's database. It writes the row that WithTx writes if the stores are elsewhere.
func (d *deployment) insert(db testsql.DB, queue string, out core.Outgoing) {
	id := db.Column(fmt.Sprintf(`INSERT INTO consumer_jobs (queue, body, due_at, direct) VALUES ('%s', '\x%x', clock_timestamp() + interval '%d ms', false) RETURNING id`,
		queue, out.Job.Append(nil), out.Delay.Milliseconds()))[0]
	e2e.Eventually(d.T, time.Minute, "the row is reviewed or has run", func() bool { return db.IsEmpty("consumer_jobs WHERE NOT reviewed AND id = " + id) })
}

// drain also waits for leases and rate buckets to expire. RabbitMQ does not report the jobs that
// a host holds, so the system has to stay idle for a while.
func (d *deployment) drain() {
	d.faults.Wait()
	jobs, err := manage.JobsOf(d.client.ForManage())
	testenv.Must(d.T, err)
	defer d.logLeftovers(jobs)
	reports, since := 0, time.Now()
	e2e.Eventually(d.T, time.Minute, "every record is final and no key is leased", func() bool {
		for _, queue := range d.processes {
			d.AwaitEmpty(queue, time.Minute)
		}
		counts, err := jobs.Queries.Counts(d.T.Context(), "", "")
		busy := err != nil || slices.ContainsFunc(tracking.States(), func(s tracking.State) bool { return !s.Finished() && counts[s] > 0 })
		for key, value := range d.stateKeys() {
			feature, _, _ := strings.Cut(key, ":")
			isTurnOfAHost := slices.Contains([]string{"reconcile", "upkeep", "addresses"}, feature)
			isLeasedForJob := strings.HasPrefix(value, "L") && !isTurnOfAHost
			busy = busy || isLeasedForJob || feature == "rate" || feature == "concurrency"
		}
		if n := len(d.reports()); busy || n != reports {
			reports, since = n, time.Now()
		}
		return time.Since(since) > 5*time.Second
	})
}

// logLeftovers names what has kept a scenario from ending.
func (d *deployment) logLeftovers(jobs *manage.Jobs) {
	if !d.T.Failed() {
		return
	}
	d.T.Logf("state keys: %q", d.stateKeys())
	for _, state := range slices.DeleteFunc(tracking.States(), tracking.State.Finished) {
		page, err := jobs.Queries.List(d.T.Context(), tracking.Query{State: state})
		text, _ := json.Marshal(page)
		d.T.Logf("%s records: %s (%v)", state, text, err)
	}
}

func (d *deployment) reports() []report {
	text, err := os.ReadFile(d.reportFile)
	testenv.Must(d.T, err)
	for line := range bytes.Lines(text[d.readBytes : bytes.LastIndexByte(text, '\n')+1]) {
		var r report
		testenv.Must(d.T, json.Unmarshal(line, &r))
		d.read = append(d.read, r)
		d.readBytes += len(line)
	}
	return d.read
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
