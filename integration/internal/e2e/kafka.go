package e2e

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// kafkas is the shared server. Tests that stop a server start their own.
var kafkas testkafka.Package

// Kafka is one test's topics and groups on a shared server. Their names end in a unique
// suffix.
type Kafka struct {
	Server     *testkafka.Server
	Admin      *kadm.Client
	url        string
	mark       string
	groupMark  string // suffix of group names; "" = mark
	Partitions int32
	share      bool   // the groups are share groups
	session    string // session timeout; "" = 2s
	sink       *Redis // stores the dead letters; nil = the group's dead-letter topic
	disk       *disk  // set on a Private broker

	mu sync.Mutex
}

var _ Broker = (*Kafka)(nil)

// NewKafka returns a Broker on the shared Kafka.
func NewKafka(t *testing.T) *Kafka {
	t.Helper()
	return NewKafkaOn(t, kafkas.Server(t))
}

// NewKafkaShare is NewKafka for share groups.
func NewKafkaShare(t *testing.T, partitions int32) *Kafka {
	t.Helper()
	b := NewKafka(t)
	b.share = true
	b.Partitions = partitions
	return b
}

// NewKafkaOn returns a Broker on the given server.
func NewKafkaOn(t *testing.T, server *testkafka.Server) *Kafka {
	t.Helper()
	name := server.Name(t)
	return &Kafka{
		Server: server, Admin: server.Admin(t), url: "kafka://" + strings.Join(server.Seeds(), ","), mark: name[strings.LastIndex(name, "-"+testserver.RunID):],
		Partitions: 4,
	}
}

// LongSessions raises Kafka's session timeout from 2 s to 30 s. Tests that kill no worker use
// it so that a loaded machine causes no rebalance, which would repeat jobs.
func LongSessions(b Broker) Broker {
	if k, is := b.(*Kafka); is {
		k.session = "30s"
	}
	return b
}

// Group is the name of the queue's consumer group.
func (b *Kafka) Group(queue string) string { return queue + cmp.Or(b.groupMark, b.mark) }

// DeadTopic is the name of the queue's dead-letter topic.
func (b *Kafka) DeadTopic(queue string) string {
	return b.Queue(queue) + "." + b.Group(queue) + ".dead"
}

var (
	blockProcess  = regexp.MustCompile(`(?m)^    transport: redis\n    queue: (\w+)\n`)
	inlineProcess = regexp.MustCompile(`\{((?:transport: redis, )?)queue: (\w+)`)
	redisKeys     = regexp.MustCompile(`(?m)^ +redis: \{lease.*\n`)
)

// Translate implements Broker.
func (b *Kafka) Translate(config string) string {
	own := "kafka: {group: $Q" + cmp.Or(b.groupMark, b.mark) + ", session_timeout: " + cmp.Or(b.session, "2s") + "}"
	if b.share {
		own = strings.Replace(own, "session", "mode: share, session", 1)
	}
	block := "    transport: redis\n    queue: $Q" + b.mark + "\n    " + own + "\n    delay_tiers: [1s, 5s]\n"
	config = blockProcess.ReplaceAllString(config, strings.ReplaceAll(block, "$Q", "${1}"))
	config = inlineProcess.ReplaceAllString(config, strings.ReplaceAll("{${1}"+own+", queue: $Q"+b.mark, "$Q", "${2}"))
	config = redisKeys.ReplaceAllString(config, "")
	return strings.NewReplacer("REDIS", b.url, "redis: {url", "kafka: {url", "transport: redis", "transport: kafka").Replace(config)
}

// Add creates a topic unless it exists.
func (b *Kafka) Add(t *testing.T, name string, partitions int32, configs ...string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.AllTopics(t).Has(name) {
		b.Server.EnsureTopic(t, name, partitions, configs...)
	}
}

// Push implements Broker.
func (b *Kafka) Push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	b.Add(t, b.Queue(queue), b.Partitions)
	records := make([]*kgo.Record, len(bodies))
	for i, body := range bodies {
		records[i] = &kgo.Record{Topic: b.Queue(queue), Value: []byte(body)}
	}
	b.Server.Produce(t, records...)
}

// PushDead implements Broker.
func (b *Kafka) PushDead(t *testing.T, queue string, bodies []string) {
	t.Helper()
	b.Add(t, b.DeadTopic(queue), 1, "retention.ms=-1", "retention.bytes=-1", "cleanup.policy=delete")
	for batch := range slices.Chunk(bodies, 10_000) {
		records := make([]*kgo.Record, len(batch))
		for i, body := range batch {
			records[i] = &kgo.Record{Topic: b.DeadTopic(queue), Value: []byte(body)}
			for _, h := range [][2]string{
				{"x-job-error", "it failed"}, {"x-job-at", "1720764000"}, {"x-job-reason", "exhausted"},
				{"x-job-queue", b.Queue(queue)}, {"x-job-process", queue}, {"x-job-transport", "kafka"},
			} {
				records[i].Headers = append(records[i].Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
			}
		}
		b.Server.Produce(t, records...)
	}
}

// KeepDeadOn makes Contents read dead letters from a Redis.
func (b *Kafka) KeepDeadOn(sink *Redis) { b.sink = sink }

// Addr implements Broker.
func (b *Kafka) Addr() string { return b.Server.Addr }

// Proxy implements Broker.
func (b *Kafka) Proxy(t *testing.T) *testproxy.Proxy { return b.Server.Proxy(t).Proxy }

// CanPeek implements Broker.
func (b *Kafka) CanPeek() bool { return true }

// DeadLettersAtomically implements Broker.
func (b *Kafka) DeadLettersAtomically() bool { return false }

// ReplaysAtomically implements Broker.
func (b *Kafka) ReplaysAtomically() bool { return true }

// URL implements Broker.
func (b *Kafka) URL() string { return b.url }

// Transport implements Broker.
func (b *Kafka) Transport() string { return "kafka" }

// Queue implements Broker.
func (b *Kafka) Queue(name string) string { return name + b.mark }

// OtherGroup returns a view of the same topics for a second consumer group.
func (b *Kafka) OtherGroup() *Kafka {
	return &Kafka{Server: b.Server, Admin: b.Admin, url: b.url, mark: b.mark, groupMark: b.mark + "-other", Partitions: b.Partitions}
}

// DueTopic is the name of the topic that receives due retries and replayed jobs.
func (b *Kafka) DueTopic(queue string) string {
	return b.Queue(queue) + "." + b.Group(queue) + ".retry.due"
}

// PushKeyed stores envelopes as a foreign producer would, each with its record's key.
func (b *Kafka) PushKeyed(t *testing.T, queue string, n int, keyOf, payload func(i int) string) (ids []string) {
	t.Helper()
	b.Add(t, b.Queue(queue), b.Partitions)
	records := make([]*kgo.Record, n)
	for i := range records {
		ids = append(ids, fmt.Sprintf("%s-%06d", queue, i))
		records[i] = &kgo.Record{Topic: b.Queue(queue), Key: []byte(keyOf(i)), Value: []byte(Envelope(ids[i], "play.job", payload(i)))}
	}
	b.Server.Produce(t, records...)
	return ids
}
