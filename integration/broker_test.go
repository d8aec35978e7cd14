package integration

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// broker is one kind of broker with the queues of one test, seen from outside.
type broker interface {
	// translate makes a config for Redis one for this broker: what a user changes.
	translate(config string) string
	// push stores bodies as a foreign producer would.
	push(t *testing.T, queue string, bodies []string)
	// bury stores dead letters, oldest first: envelopes with their reason exhausted, and
	// what is none.
	bury(t *testing.T, queue string, bodies []string)
	// counts are how many jobs of a queue wait and how many are dead.
	counts(t *testing.T, queue string) (ready, dead int)
	// holds is what a queue that nobody consumes holds.
	holds(t *testing.T, queue string) holdings
	// graves are a queue's dead letters, oldest first.
	graves(t *testing.T, queue string) []grave
	// empty returns a poll for whether nothing waits in a queue any more, jobs in
	// flight included; runs is how many runs were noted so far.
	empty(t *testing.T, queue string, runs func() int) func() bool
	// traceless: holds leaves no trace on the jobs, so it may look between two
	// workers.
	traceless() bool
	// address is what clients dial, host:port.
	address() string
	// proxy is in front of that until the end of the test.
	proxy(t *testing.T) *testproxy.Proxy
	// atomic: a dead letter is stored and its job settled in one step, so that no kill
	// buries a job twice.
	atomic() bool
	// replaysAtomically: a job is replayed and its dead letter gone in one step, so that
	// no interruption doubles it.
	replaysAtomically() bool
}

// grave is a dead letter.
type grave struct {
	id, reason, err, queue, process, transport string
	at                                         int64
	body                                       string // the job's, as it came
}

// everyBroker runs a test on each kind of broker that this machine has.
func everyBroker(t *testing.T, test func(t *testing.T, b broker)) {
	t.Helper()
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		test(t, newRedis(testredis.Start(t)))
	})
	t.Run("Kafka", func(t *testing.T) {
		t.Parallel()
		test(t, newKafka(t))
	})
	everyRabbit(t, func(t *testing.T, b *rabbit) { test(t, b) })
}

// everyRabbit runs a test on each release and kind of queues.
func everyRabbit(t *testing.T, test func(t *testing.T, b *rabbit)) {
	t.Helper()
	for _, on := range []struct {
		name    string
		release testrabbit.Release
		kind    string
	}{
		{"RabbitMQ 3.10", testrabbit.V3, "quorum"},
		{"RabbitMQ 4.0", testrabbit.V4, "quorum"},
		{"RabbitMQ 4.0 classic", testrabbit.V4, "classic"},
	} {
		t.Run(on.name, func(t *testing.T) {
			t.Parallel()
			test(t, newRabbit(t, on.release, on.kind))
		})
	}
}

// newLabFor is a lab on a broker, with a config for Redis.
func newLabFor(t *testing.T, b broker, config string) *lab {
	t.Helper()
	if r, ok := b.(redisBroker); ok {
		return newLabOn(t, r.server, config)
	}
	l := newBareLab(t, b)
	l.configure(b.translate(config))
	return l
}

// newPlayFor is newPlay on a broker.
func newPlayFor(t *testing.T, b broker, replicas string) *lab {
	t.Helper()
	return newLabFor(t, b, strings.ReplaceAll(playConfig, "REPLICAS", replicas))
}

// push stores n jobs and returns their ids in order; they are numbered from first.
func (l *lab) push(queue, jobType string, first, n int, payload func(i int) string) []string {
	l.t.Helper()
	var ids, bodies []string
	for _, i := range numbers(first, n) {
		ids = append(ids, fmt.Sprintf("%s-%06d", queue, i))
		bodies = append(bodies, envelope(ids[len(ids)-1], jobType, payload(i)))
	}
	for batch := range slices.Chunk(bodies, 1000) {
		l.broker.push(l.t, queue, batch)
	}
	return ids
}

func (l *lab) holds(queue string) holdings {
	l.t.Helper()
	return l.broker.holds(l.t, queue)
}

// awaitEmpty waits until nothing waits in the queue any more.
func (l *lab) awaitEmpty(queue string, limit time.Duration) {
	l.t.Helper()
	l.awaitEmptyBy(queue, limit, func() int { return len(l.readLedger()) })
}

// awaitEmptyBy is awaitEmpty with a ledger of the test's own.
func (l *lab) awaitEmptyBy(queue string, limit time.Duration, runs func() int) {
	l.t.Helper()
	eventually(l.t, limit, "the queue is empty", l.broker.empty(l.t, queue, runs))
}

// redisBroker has the hash-tagged keys with prefix dq.
type redisBroker struct {
	url    string
	client *redis.Client
	server *testredis.Server // the test's own; nil = of others
	disk   *disk             // of a mortal one
}

var _ broker = redisBroker{}

func newRedis(server *testredis.Server) redisBroker {
	return redisBroker{url: server.URL(), client: server.Client(), server: server}
}

func (b redisBroker) translate(config string) string {
	return strings.ReplaceAll(config, "REDIS", b.url)
}

func (b redisBroker) push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	args := make([]any, len(bodies))
	for i, body := range bodies {
		args[i] = body
	}
	if err := b.client.LPush(t.Context(), "dq:ready:{"+queue+"}", args...).Err(); err != nil {
		t.Fatalf("push: %v", err)
	}
}

func (b redisBroker) holds(t *testing.T, queue string) holdings {
	t.Helper()
	return holds(t, b.client, queue)
}

func (b redisBroker) graves(t *testing.T, queue string) []grave {
	t.Helper()
	var found []grave
	records, err := b.client.LRange(t.Context(), "job:dead:{"+queue+"}", 0, -1).Result()
	if err != nil {
		t.Fatalf("read dead letters: %v", err)
	}
	for _, text := range slices.Backward(records) {
		var record struct {
			Job                                           json.RawMessage
			Raw, Error, Reason, Queue, Process, Transport string
			At                                            int64
		}
		if err := json.Unmarshal([]byte(text), &record); err != nil { // a foreign one
			found = append(found, grave{id: text, body: text})
			continue
		}
		raw, err := base64.StdEncoding.DecodeString(record.Raw)
		if err != nil {
			t.Fatalf("dead letter %s: %v", text, err)
		}
		body := cmp.Or(string(raw), string(record.Job))
		found = append(found, grave{idOf(body), record.Reason, record.Error, record.Queue, record.Process, record.Transport, record.At, body})
	}
	return found
}

func (b redisBroker) empty(t *testing.T, queue string, _ func() int) func() bool {
	return func() bool { return b.holds(t, queue).waiting() == 0 }
}

func (b redisBroker) bury(t *testing.T, queue string, bodies []string) {
	t.Helper()
	for batch := range slices.Chunk(bodies, 1000) {
		var records []any
		for _, body := range batch {
			if strings.HasPrefix(body, "{") {
				body = `{"job":` + body + `,"error":"it failed","at":1720764000,"reason":"exhausted","queue":"` + queue + `","process":"play","transport":"redis"}`
			}
			records = append(records, body)
		}
		if err := b.client.LPush(t.Context(), "job:dead:{"+queue+"}", records...).Err(); err != nil {
			t.Fatalf("bury: %v", err)
		}
	}
}

func (b redisBroker) counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	return int(b.client.LLen(t.Context(), "dq:ready:{"+queue+"}").Val()), int(b.client.LLen(t.Context(), "job:dead:{"+queue+"}").Val())
}

func (b redisBroker) address() string { return b.server.Addr }

func (b redisBroker) proxy(t *testing.T) *testproxy.Proxy { return testproxy.Start(t, b.address()) }

func (b redisBroker) traceless() bool { return true }

func (b redisBroker) atomic() bool { return true }

func (b redisBroker) replaysAtomically() bool { return true }
