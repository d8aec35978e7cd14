package outage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// initProject has the config that init writes, with the further processes "play" and "mail".
type initProject struct {
	e2e.CLI
	hosts []*e2e.Program
}

// newInitProject gives both processes the settings. urls has the transport's URL and, on RabbitMQ, that of its API.
func newInitProject(t *testing.T, b e2e.Broker, settings string, urls ...string) *initProject {
	p := &initProject{CLI: e2e.CLI{Lab: e2e.NewBareLab(t, b), Binary: e2e.Stock}}
	dir := filepath.Join(t.TempDir(), "shop")
	p.Command("init", dir, "--transport="+strings.Replace(b.Transport(), "rabbit", "amqp", 1))
	config, err := os.ReadFile(filepath.Join(dir, "consumer.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	p.Configure(string(config))
	processes := "\nprocesses:\n"
	for _, name := range []string{"play", "mail"} {
		processes += fmt.Sprintf("  %s: {transport: %s, queue: %s, %s}\n", name, b.Transport(), b.Queue(name), strings.ReplaceAll(settings, "QUEUE", b.Queue(name)))
	}
	p.Edit("\nprocesses:\n", processes, "redis://127.0.0.1:6379/0", testredis.Start(t).URL(), "127.0.0.1:9090", "127.0.0.1:0")
	if b.Transport() == "kafka" {
		p.Edit("kafka://127.0.0.1:9092", urls[0])
	} else {
		p.Edit("amqp://guest:guest@127.0.0.1:5672/", urls[0], "http://127.0.0.1:15672", urls[1])
	}
	return p
}

func (p *initProject) startHost(env ...string) {
	host := p.Start(e2e.Worker, env, "run", "--process=play", "--process=mail")
	e2e.Eventually(p.T, time.Minute, "the host is ready", func() bool { return len(host.Entries("process.ready")) >= 2 })
	p.hosts = append(p.hosts, host)
}

func withKey(key int) string { return fmt.Sprint("--meta=partitionKey=", key) }

// starts has the job of each run so far, in order.
func (p *initProject) starts() (ids []string) {
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(p.LedgerFile), "started"))
	for line := range strings.Lines(string(text)) {
		ids = append(ids, strings.Fields(line)[0])
	}
	return ids
}

// awaitRunning waits until n handlers run. It fails as soon as a job is a suspect.
func (p *initProject) awaitRunning(n int) {
	p.T.Helper()
	e2e.Eventually(p.T, time.Minute, fmt.Sprint(n, " jobs run"), func() bool {
		p.wantNoSuspect()
		return len(p.starts())-len(p.ReadLedger()) == n
	})
}

func (p *initProject) wantNoSuspect() {
	p.T.Helper()
	for _, host := range p.hosts {
		if len(host.Logged("job.suspect")) > 0 {
			p.T.Fatalf("a job is a suspect:\n%s", host.Stderr.Tail())
		}
	}
}

// restartInTurn restarts three nodes under eight long jobs, and returns the number of cancelled handlers.
func (p *initProject) restartInTurn(stop, start func(node int)) int {
	for i := range 8 {
		p.Publish(`--payload={"ms":600000}`, withKey(i))
	}
	p.awaitRunning(8)
	for node := range 3 {
		stop(node)
		mails := p.Command("publish", "--process=mail", "--type=play.job", "--count=10")
		p.awaitRunning(8)
		p.AwaitSuccess(time.Minute, strings.Fields(mails)...)
		start(node)
	}
	p.awaitRunning(8)
	return len(e2e.Results(p.ReadLedger(), "CANCELLED"))
}

func TestRollingRestartOfRabbitMQMakesNoSuspect(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	nodes := testrabbit.StartCluster(t, testrabbit.V4, 3)
	b := e2e.NewRabbitMQOn(nodes[0].Vhost(t), "quorum")
	from := func(i int) string {
		return strings.Replace(b.URL(), b.Addr(), nodes[i].Addr+","+nodes[(i+1)%3].Addr+","+nodes[(i+2)%3].Addr, 1)
	}
	p := newInitProject(t, b, "handler_timeout: 15m", from(0), nodes[0].Management())
	p.startHost()
	p.startHost("AMQP_URL=" + from(1))
	p.restartInTurn(func(i int) { nodes[i].Stop() }, func(i int) { nodes[i].Restart(t) })
}

func TestRollingRestartOfKafkaCancelsNoHandler(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	cluster := testkafka.StartCluster(t, 3)
	b := e2e.NewKafkaOn(t, cluster.Nodes[0])
	p := newInitProject(t, b, "handler_timeout: 15m, kafka: {group: QUEUE}", b.URL())
	p.startHost()
	p.startHost()
	cancelled := p.restartInTurn(func(i int) { cluster.Nodes[i].Stop() }, func(i int) {
		cluster.Nodes[i].Restart(t)
		cluster.AwaitInSync(t)
	})
	if cancelled > 0 {
		t.Errorf("the handlers of %d jobs were cancelled", cancelled)
	}
}
