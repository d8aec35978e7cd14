package integration

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// rabbits are the servers that the tests share; those that end one start their own.
var rabbits testrabbit.Package

// rabbit is one vhost of a RabbitMQ and what its queues are made of.
type rabbit struct {
	server *testrabbit.Server
	vhost  string
	url    string
	hosts  []string     // of the config, where there are several
	kind   string       // quorum or classic
	sink   *redisBroker // has the dead letters; nil = the queue's own dead queue
	disk   *disk        // of a mortal one

	mu       sync.Mutex
	declared map[string]bool
	asking   *amqp.Connection // kept from one question to the next
}

var _ broker = (*rabbit)(nil)

// newRabbit is a vhost of the shared server.
func newRabbit(t *testing.T, release testrabbit.Release, kind string) *rabbit {
	t.Helper()
	return newRabbitOn(rabbits.Server(t, release).Vhost(t), kind)
}

func newRabbitOn(v *testrabbit.Vhost, kind string) *rabbit {
	return &rabbit{server: v.Server, vhost: v.Name, url: v.URL, kind: kind, declared: map[string]bool{}}
}

// translate changes the transport, and what of a process's keys is Redis's own.
func (b *rabbit) translate(config string) string {
	var lines []string
	for line := range strings.Lines(config) {
		if own := strings.TrimLeft(line, " "); strings.HasPrefix(own, "redis: {") && !strings.Contains(own, "url:") {
			indent := line[:len(line)-len(own)]
			line = indent + "amqp: {queue_type: " + b.kind + "}\n" + indent + "delay_tiers: [1s, 5s]\n"
		}
		lines = append(lines, line)
	}
	text := strings.Join(lines, "")
	if !strings.Contains(text, "queue_type") {
		text = strings.ReplaceAll(text, "transport: redis\n", "transport: redis\n    amqp: {queue_type: "+b.kind+"}\n")
	}
	url := b.url
	if len(b.hosts) > 0 {
		url = strings.Replace(url, b.address(), strings.Join(b.hosts, ","), 1)
	}
	return strings.NewReplacer("REDIS", url, "redis: {url", "rabbit: {url", "transport: redis", "transport: rabbit").Replace(text)
}

// lookAt is for another node of the cluster.
func (b *rabbit) lookAt(node *testrabbit.Server) {
	b.url = strings.Replace(b.url, b.address(), node.Addr, 1)
	b.server = node
}

// dial opens a connection that the caller closes.
func (b *rabbit) dial(t *testing.T) (*amqp.Connection, *amqp.Channel) {
	t.Helper()
	conn, err := amqp.Dial(b.url)
	if err != nil {
		t.Fatalf("connect to RabbitMQ: %v", err)
	}
	channel, err := conn.Channel()
	if err != nil {
		t.Fatalf("open a channel: %v", err)
	}
	return conn, channel
}

// declare makes the work queue as the documents say that it is.
func (b *rabbit) declare(t *testing.T, channel *amqp.Channel, queue string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.declared[queue] {
		return
	}
	args := amqp.Table{"x-queue-type": b.kind, "x-dead-letter-exchange": queue + ".dlx"}
	if b.kind == "quorum" {
		args["x-delivery-limit"] = int32(1_000_000)
	}
	if _, err := channel.QueueDeclare(queue, true, false, false, false, args); err != nil {
		t.Fatalf("declare %s: %v", queue, err)
	}
	b.declared[queue] = true
}

func (b *rabbit) push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	conn, channel := b.dial(t)
	defer conn.Close()
	b.declare(t, channel, queue)
	publish(t, channel, queue, bodies, nil)
}

// publish stores bodies and waits for the broker's word.
func publish(t *testing.T, channel *amqp.Channel, queue string, bodies []string, headers amqp.Table) {
	t.Helper()
	if err := channel.Confirm(false); err != nil {
		t.Fatalf("confirm mode: %v", err)
	}
	var waits []*amqp.DeferredConfirmation
	for _, body := range bodies {
		wait, err := channel.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{Body: []byte(body), Headers: headers, DeliveryMode: amqp.Persistent})
		if err != nil {
			t.Fatalf("publish: %v", err)
		}
		waits = append(waits, wait)
	}
	for _, wait := range waits {
		if ok, err := wait.WaitContext(t.Context()); err != nil || !ok {
			t.Fatalf("a publish is not confirmed: %v", err)
		}
	}
}

func (b *rabbit) bury(t *testing.T, queue string, bodies []string) {
	t.Helper()
	conn, channel := b.dial(t)
	defer conn.Close()
	args := amqp.Table{"x-queue-type": b.kind}
	if b.kind == "quorum" {
		args["x-delivery-limit"] = int32(1_000_000)
	}
	b.declareDead(t, channel, queue, args)
	headers := amqp.Table{
		"x-job-error": "it failed", "x-job-at": int64(1720764000), "x-job-reason": "exhausted",
		"x-job-queue": queue, "x-job-process": "play", "x-job-transport": "rabbit",
	}
	for batch := range slices.Chunk(bodies, 1000) {
		publish(t, channel, queue+".dead", batch, headers)
	}
}

// declareDead makes the dead queue of a queue.
func (b *rabbit) declareDead(t *testing.T, channel *amqp.Channel, queue string, args amqp.Table) {
	t.Helper()
	if _, err := channel.QueueDeclare(queue+".dead", true, false, false, false, args); err != nil {
		t.Fatalf("declare %s.dead: %v", queue, err)
	}
}

// queues are the vhost's queues whose names begin with prefix.
func (b *rabbit) queues(t *testing.T, prefix string) []string {
	t.Helper()
	var all []struct{ Name string }
	b.ask(t, "queues/"+url.PathEscape(b.vhost)+"?columns=name", &all)
	var found []string
	for _, q := range all {
		if strings.HasPrefix(q.Name, prefix) {
			found = append(found, q.Name)
		}
	}
	slices.Sort(found)
	return found
}

// ask reads the server's HTTP API.
func (b *rabbit) ask(t *testing.T, path string, into any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, b.server.Management()+"/api/"+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatalf("ask the HTTP API: %v", err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("ask the HTTP API for %s: %v: %s", path, err, text)
	}
}

// look is what the broker says of a queue. Tests ask many times a second, for which a new
// connection each would be too much.
func (b *rabbit) look(t *testing.T, queue string) (amqp.Queue, error) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asking == nil || b.asking.IsClosed() {
		b.asking, _ = b.dial(t)
		t.Cleanup(func() { b.asking.Close() })
	}
	channel, err := b.asking.Channel()
	if err != nil {
		t.Fatalf("open a channel: %v", err)
	}
	defer channel.Close()
	return channel.QueueDeclarePassive(queue, true, false, false, false, nil)
}

// ready is how many messages of a queue wait; a queue that is not there has none.
func (b *rabbit) ready(t *testing.T, queue string) int {
	t.Helper()
	q, err := b.look(t, queue)
	if said := (*amqp.Error)(nil); errors.As(err, &said) && said.Code == amqp.NotFound {
		return 0
	}
	if err != nil {
		t.Fatalf("look at queue %s: %v", queue, err)
	}
	return q.Messages
}

// read takes every message of a queue and gives all back by closing the connection.
func (b *rabbit) read(t *testing.T, queue string) []amqp.Delivery {
	t.Helper()
	if b.ready(t, queue) == 0 {
		return nil
	}
	conn, channel := b.dial(t)
	defer conn.Close()
	var all []amqp.Delivery
	for {
		d, ok, err := channel.Get(queue, false)
		if err != nil {
			t.Fatalf("read queue %s: %v", queue, err)
		}
		if !ok {
			break
		}
		all = append(all, d)
	}
	conn.Close()
	if !strings.Contains(queue, ".delay") { // from where messages go on by themselves
		eventually(t, 10*time.Second, "what was read is back", func() bool { return b.ready(t, queue) >= len(all) })
	}
	return all
}

func (b *rabbit) ids(t *testing.T, queue string) []string {
	t.Helper()
	var ids []string
	for _, d := range b.read(t, queue) {
		ids = append(ids, idOf(string(d.Body)))
	}
	return ids
}

func (b *rabbit) holds(t *testing.T, queue string) holdings {
	t.Helper()
	h := holdings{ready: b.ids(t, queue), dead: b.ids(t, queue+".dead")}
	if b.sink != nil {
		h.dead = b.sink.holds(t, queue).dead
	}
	for _, delay := range slices.Backward(b.queues(t, queue+".delay")) { // the due store last: tiers go there
		h.delayed = append(h.delayed, b.ids(t, delay)...)
	}
	return h
}

func (b *rabbit) graves(t *testing.T, queue string) []grave {
	t.Helper()
	var found []grave
	for _, d := range b.read(t, queue+".dead") {
		text := func(name string) string { value, _ := d.Headers[name].(string); return value }
		at, _ := d.Headers["x-job-at"].(int64)
		found = append(found, grave{
			idOf(string(d.Body)), text("x-job-reason"), text("x-job-error"), text("x-job-queue"), text("x-job-process"), text("x-job-transport"), at, string(d.Body),
		})
	}
	return found
}

// quiet is how long nothing may have happened before a queue counts as empty: AMQP
// does not tell what is in flight.
const quiet = 2 * time.Second

func (b *rabbit) empty(t *testing.T, queue string, runs func() int) func() bool {
	last, since := -1, time.Now()
	return func() bool {
		waiting := b.ready(t, queue)
		for _, delay := range b.queues(t, queue+".delay") {
			waiting += b.ready(t, delay)
		}
		if now := runs(); waiting > 0 || now != last {
			last, since = now, time.Now()
		}
		return time.Since(since) > quiet
	}
}

func (b *rabbit) counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	return b.ready(t, queue), b.ready(t, queue+".dead")
}

func (b *rabbit) keepDeadOn(sink *redisBroker) { b.sink = sink }

func (b *rabbit) address() string { return b.server.Addr }

func (b *rabbit) proxy(t *testing.T) *testproxy.Proxy { return testproxy.Start(t, b.address()) }

func (b *rabbit) traceless() bool { return false }

func (b *rabbit) atomic() bool { return false }

func (b *rabbit) replaysAtomically() bool { return false }

// consumers is how many consumers a queue has.
func (b *rabbit) consumers(t *testing.T, queue string) int {
	t.Helper()
	q, err := b.look(t, queue)
	if err != nil {
		return 0
	}
	return q.Consumers
}
