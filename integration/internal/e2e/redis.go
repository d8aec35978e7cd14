package e2e

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// Redis inspects a server that uses the default key layout.
type Redis struct {
	url    string
	client *redis.Client
	Server *testredis.Server // nil if the test did not start a single server
	disk   *disk             // set on a Private broker
}

var _ Broker = Redis{}

// NewRedis returns a Broker on the given server.
func NewRedis(server *testredis.Server) Redis {
	return Redis{url: server.URL(), client: server.Client(), Server: server}
}

// NewRedisCluster returns a Broker on a new Cluster, for the queue play.
func NewRedisCluster(t *testing.T) Redis {
	t.Helper()
	cluster := testredis.StartCluster(t, false)
	node, err := cluster.Client().MasterForKey(t.Context(), "{play}")
	if err != nil {
		t.Fatal(err)
	}
	return Redis{url: cluster.URL(), client: node}
}

// Translate implements Broker.
func (b Redis) Translate(config string) string {
	return strings.ReplaceAll(config, "REDIS", b.url)
}

// Push implements Broker.
func (b Redis) Push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	args := make([]any, len(bodies))
	for i, body := range bodies {
		args[i] = body
	}
	if err := b.client.LPush(t.Context(), "dq:ready:{"+queue+"}", args...).Err(); err != nil {
		t.Fatalf("push: %v", err)
	}
}

// Contents implements Broker.
func (b Redis) Contents(t *testing.T, queue string) Contents {
	t.Helper()
	return readContents(t, b.client, queue)
}

// DeadLetters implements Broker.
func (b Redis) DeadLetters(t *testing.T, queue string) []DeadLetter {
	t.Helper()
	var found []DeadLetter
	records, err := b.client.LRange(t.Context(), "job:dead:{"+queue+"}", 0, -1).Result()
	if err != nil {
		t.Fatalf("read dead letters: %v", err)
	}
	for _, text := range slices.Backward(records) {
		found = append(found, parseDeadLetter(t, text))
	}
	return found
}

func parseDeadLetter(t *testing.T, text string) DeadLetter {
	t.Helper()
	var record struct {
		Job                                           json.RawMessage
		Raw, Error, Reason, Queue, Process, Transport string
		At                                            int64
	}
	if err := json.Unmarshal([]byte(text), &record); err != nil {
		// Another program has written this dead letter.
		return DeadLetter{ID: text, Body: text}
	}
	raw, err := base64.StdEncoding.DecodeString(record.Raw)
	if err != nil {
		t.Fatalf("dead letter %s: %v", text, err)
	}
	body := cmp.Or(string(raw), string(record.Job))
	return DeadLetter{IDOf(body), record.Reason, record.Error, record.Queue, record.Process, record.Transport, record.At, body}
}

// exhaustedRecord wraps an envelope in a dead-letter record, and leaves any other body as it is.
func exhaustedRecord(body, queue, transport string) string {
	if !strings.HasPrefix(body, "{") {
		return body
	}
	return `{"job":` + body + `,"error":"it failed","at":1720764000,"reason":"exhausted","queue":"` + queue + `","process":"play","transport":"` + transport + `"}`
}

func (b Redis) empty(t *testing.T, queue string, _ func() int) func() bool {
	return func() bool { return b.Contents(t, queue).Waiting() == 0 }
}

// PushDead implements Broker.
func (b Redis) PushDead(t *testing.T, queue string, bodies []string) {
	t.Helper()
	for batch := range slices.Chunk(bodies, 1000) {
		var records []any
		for _, body := range batch {
			records = append(records, exhaustedRecord(body, queue, b.Transport()))
		}
		if err := b.client.LPush(t.Context(), "job:dead:{"+queue+"}", records...).Err(); err != nil {
			t.Fatalf("push dead letters: %v", err)
		}
	}
}

// Counts implements Broker.
func (b Redis) Counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	filed := b.client.HLen(t.Context(), "dq:ready:{"+queue+"}:keys:jobs").Val()
	return int(filed + b.client.LLen(t.Context(), "dq:ready:{"+queue+"}").Val()), int(b.client.LLen(t.Context(), "job:dead:{"+queue+"}").Val())
}

// Addr implements Broker.
func (b Redis) Addr() string { return b.Server.Addr }

// Proxy implements Broker.
func (b Redis) Proxy(t *testing.T) *testproxy.Proxy { return testproxy.Start(t, b.Addr()) }

// CanPeek implements Broker.
func (b Redis) CanPeek() bool { return true }

// DeadLettersAtomically implements Broker.
func (b Redis) DeadLettersAtomically() bool { return true }

// ReplaysAtomically implements Broker.
func (b Redis) ReplaysAtomically() bool { return true }

// URL implements Broker.
func (b Redis) URL() string { return b.url }

// Transport implements Broker.
func (b Redis) Transport() string { return "redis" }

// Queue implements Broker.
func (b Redis) Queue(name string) string { return name }

// PushDeadRecords LPUSHes n records to the dead letters of queue play.
func PushDeadRecords(l *Lab, n int, record func(i int) string) {
	l.T.Helper()
	for batch := range slices.Chunk(Numbers(0, n), 1000) {
		var records []any
		for _, i := range batch {
			records = append(records, record(i))
		}
		if err := l.Client.LPush(l.T.Context(), "job:dead:{play}", records...).Err(); err != nil {
			l.T.Fatal(err)
		}
	}
}

// DeadRecord wraps an envelope in a dead-letter record of the queue play.
func DeadRecord(job string) string {
	return `{"job":` + job + `,"error":"it failed","at":1720764000,"reason":"failed","queue":"play","process":"play","transport":"redis"}`
}

// RedisList is a list's elements, first in first.
func RedisList(l *Lab, key string) []string {
	l.T.Helper()
	all, err := l.Client.LRange(l.T.Context(), key, 0, -1).Result()
	if err != nil {
		l.T.Fatal(err)
	}
	slices.Reverse(all)
	return all
}

// DeadRecords returns the dead-letter records of the queue play, oldest first.
func DeadRecords(l *Lab) []string { l.T.Helper(); return RedisList(l, "job:dead:{play}") }

// snapshot reads all keys of a queue atomically, so that a moving job is not missed.
var snapshot = redis.NewScript(`
local q = ARGV[1]
local function body_of(entry) return string.sub(entry, 16 + string.byte(entry, 15)) end
local ready, processing = redis.call('LRANGE', 'dq:ready:{' .. q .. '}', 0, -1), {}
for _, entry in ipairs(redis.call('HVALS', 'dq:ready:{' .. q .. '}:keys:jobs')) do
	table.insert(ready, body_of(entry))
end
for _, key in ipairs(redis.call('KEYS', 'dq:processing:{' .. q .. '}:*')) do
	for _, body in ipairs(redis.call('LRANGE', key, 0, -1)) do
		table.insert(processing, string.sub(key, -5) == '~keys' and body_of(body) or body)
	end
end
return {
	ready,
	redis.call('ZRANGE', 'dq:delay:{' .. q .. '}', 0, -1),
	processing,
	redis.call('LRANGE', 'job:dead:{' .. q .. '}', 0, -1),
}`)

// readContents lists the jobs of a queue with hash-tagged keys and the prefix dq.
func readContents(t *testing.T, client *redis.Client, queue string) Contents {
	t.Helper()
	reply, err := snapshot.Run(t.Context(), client, []string{"{" + queue + "}"}, queue).Slice()
	if err != nil {
		t.Fatalf("read queue %s: %v", queue, err)
	}
	places := make([][]string, len(reply))
	for i, place := range reply {
		bodies, _ := place.([]any)
		for _, body := range bodies {
			text, _ := body.(string)
			places[i] = append(places[i], IDOf(text))
		}
	}
	return Contents{Ready: places[0], Delayed: places[1], Processing: places[2], Dead: places[3]}
}

// Keys returns the keys that match a pattern.
func Keys(t *testing.T, client *redis.Client, pattern string) []string {
	t.Helper()
	scan := client.Scan(t.Context(), 0, pattern, 1000).Iterator()
	found := slices.Collect(scan.Vals(t.Context()))
	if err := scan.Err(); err != nil {
		t.Fatalf("scan %s: %v", pattern, err)
	}
	return found
}

// Now is the server's clock.
func (l *Lab) Now() time.Time {
	l.T.Helper()
	now, err := l.Client.Time(l.T.Context()).Result()
	if err != nil {
		l.T.Fatal(err)
	}
	return now
}
