package integration

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// kafkas is the server that the tests share; those that end one start their own.
var kafkas testkafka.Package

// kafka is the topics and groups of one test on a server that others use, too: all their
// names end in mark.
type kafka struct {
	server     *testkafka.Server
	admin      *kadm.Client
	url        string
	mark       string
	groupMark  string // ends the names of groups; "" = mark
	partitions int32
	share      bool         // the groups are share groups
	session    string       // of members; "" = 2s
	sink       *redisBroker // has the dead letters; nil = the group's own dead topic
	disk       *disk        // of a mortal one

	mu   sync.Mutex
	made map[string]bool
}

var _ broker = (*kafka)(nil)

// newKafka has topics of its own on the shared server.
func newKafka(t *testing.T) *kafka {
	t.Helper()
	return newKafkaOn(t, kafkas.Server(t))
}

// newKafkaShare is newKafka for share groups.
func newKafkaShare(t *testing.T, partitions int32) *kafka {
	t.Helper()
	b := newKafka(t)
	b.share, b.partitions = true, partitions
	return b
}

// newKafkaOn has topics of its own on a server that the test may end.
func newKafkaOn(t *testing.T, server *testkafka.Server) *kafka {
	t.Helper()
	name := server.Name(t)
	return &kafka{
		server: server, admin: server.Admin(t), url: "kafka://" + strings.Join(server.Seeds(), ","), mark: name[strings.LastIndexByte(name, '-'):],
		partitions: 4, made: map[string]bool{},
	}
}

// topic and group are those of a queue of the config for Redis.
// nobodyVanishes is for what kills no worker: a busy machine must not end a session of one
// that lives, of which jobs would run again.
func nobodyVanishes(b broker) broker {
	if k, is := b.(*kafka); is {
		k.session = "30s"
	}
	return b
}

func (b *kafka) topic(queue string) string { return queue + b.mark }
func (b *kafka) group(queue string) string { return queue + cmp.Or(b.groupMark, b.mark) }

func (b *kafka) dead(queue string) string { return b.topic(queue) + "." + b.group(queue) + ".dead" }

var (
	blockProcess  = regexp.MustCompile(`(?m)^    transport: redis\n    queue: (\w+)\n`)
	inlineProcess = regexp.MustCompile(`\{((?:transport: redis, )?)queue: (\w+)`)
	redisKeys     = regexp.MustCompile(`(?m)^ +redis: \{lease.*\n`)
)

// translate changes the transport, names topics and groups, and drops what is Redis's
// own. A vanished worker's partitions are given to others soon, unless nobody vanishes.
func (b *kafka) translate(config string) string {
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

// add makes a topic once.
func (b *kafka) add(t *testing.T, name string, partitions int32, configs ...string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.made[name] {
		b.server.AddTopic(t, name, partitions, configs...)
		b.made[name] = true
	}
}

func (b *kafka) push(t *testing.T, queue string, bodies []string) {
	t.Helper()
	b.add(t, b.topic(queue), b.partitions)
	records := make([]*kgo.Record, len(bodies))
	for i, body := range bodies {
		records[i] = &kgo.Record{Topic: b.topic(queue), Value: []byte(body)}
	}
	b.server.Produce(t, records...)
}

func (b *kafka) bury(t *testing.T, queue string, bodies []string) {
	t.Helper()
	b.add(t, b.dead(queue), 1, "retention.ms=-1", "retention.bytes=-1", "cleanup.policy=delete")
	for batch := range slices.Chunk(bodies, 10_000) {
		records := make([]*kgo.Record, len(batch))
		for i, body := range batch {
			records[i] = &kgo.Record{Topic: b.dead(queue), Value: []byte(body)}
			for _, h := range [][2]string{
				{"x-job-error", "it failed"}, {"x-job-at", "1720764000"}, {"x-job-reason", "exhausted"},
				{"x-job-queue", b.topic(queue)}, {"x-job-process", queue}, {"x-job-transport", "kafka"},
			} {
				records[i].Headers = append(records[i].Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
			}
		}
		b.server.Produce(t, records...)
	}
}

// list is every topic that there is.
func (b *kafka) list(t *testing.T) kadm.TopicDetails {
	t.Helper()
	all, err := b.admin.ListTopics(t.Context())
	if err != nil {
		t.Fatalf("list topics: %v", err)
	}
	return all
}

// ask asks until there is a coordinator or a leader to answer.
func (b *kafka) ask(t *testing.T, what string, question func() error) {
	t.Helper()
	eventually(t, time.Minute, what, func() bool {
		err := question()
		if err != nil && !kerr.IsRetriable(err) && !kgo.IsRetryableBrokerErr(err) {
			t.Fatalf("%s: %v", what, err)
		}
		return err == nil
	})
}

// committed is what the queue's group has committed.
func (b *kafka) committed(t *testing.T, queue string) kadm.OffsetResponses {
	t.Helper()
	var commits kadm.OffsetResponses
	group := b.group(queue)
	if b.share {
		group = b.topic(queue) + "." + group + ".retry"
	}
	b.ask(t, "read the commits of group "+group, func() (err error) {
		commits, err = b.admin.FetchOffsets(t.Context(), group)
		return err
	})
	return commits
}

// topics are those of a queue's group: its jobs, then tiers, and last the due store, to
// which the tiers lead.
func (b *kafka) topics(t *testing.T, queue string) []string {
	t.Helper()
	all := b.list(t)
	var names []string
	for _, name := range all.Names() {
		if strings.HasPrefix(name, b.topic(queue)+"."+b.group(queue)+".retry.") {
			names = append(names, name)
		}
	}
	due := b.topic(queue) + "." + b.group(queue) + ".retry.due"
	if at := slices.Index(names, due); at >= 0 {
		names = append(slices.Delete(names, at, at+1), due)
	}
	if all.Has(b.topic(queue)) {
		names = slices.Insert(names, 0, b.topic(queue))
	}
	return names
}

// waiting are the records from the group's commits on: what is finished above one is
// among them.
func (b *kafka) waiting(t *testing.T, queue, topic string) []*kgo.Record {
	t.Helper()
	commits := b.committed(t, queue)
	var shared testkafka.Shared
	if b.share && topic == b.topic(queue) {
		shared = b.server.Shared(t, b.group(queue), topic)
	}
	return slices.DeleteFunc(b.server.Records(t, topic), func(r *kgo.Record) bool {
		at, known := commits.Lookup(topic, r.Partition)
		return known && r.Offset < at.At || shared.Has(r)
	})
}

// holds reads topics in the order in which jobs move on. What is due is ready wherever
// it is.
func (b *kafka) holds(t *testing.T, queue string) holdings {
	t.Helper()
	var h holdings
	for _, topic := range b.topics(t, queue) {
		for _, r := range b.waiting(t, queue, topic) {
			if due := valueOf(r, "x-job-due"); number(due) > time.Now().UnixMilli() {
				h.delayed = append(h.delayed, idOf(string(r.Value)))
			} else {
				h.ready = append(h.ready, idOf(string(r.Value)))
			}
		}
	}
	if b.sink != nil {
		h.dead = b.sink.holds(t, b.topic(queue)).dead
	}
	for _, dead := range b.graves(t, queue) {
		h.dead = append(h.dead, dead.id)
	}
	return h
}

func valueOf(r *kgo.Record, header string) string {
	for _, h := range r.Headers {
		if h.Key == header {
			return string(h.Value)
		}
	}
	return ""
}

// number is a decimal number; 0 where it is none.
func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// marked are the offsets of the dead topic's one partition that the state topic says were
// replayed or purged: all below what key 0 says, and bits of blocks of 8192.
func (b *kafka) marked(t *testing.T, queue string) func(offset int64) bool {
	t.Helper()
	const header, block = 1 + 16 + 4, 8192
	latest := map[string][]byte{}
	if state := b.dead(queue) + ".state"; b.list(t).Has(state) {
		for _, r := range b.server.Records(t, state) {
			latest[string(r.Key)] = r.Value
		}
	}
	return func(offset int64) bool {
		if low := latest["0"]; len(low) == header+8 && offset < int64(binary.BigEndian.Uint64(low[header:])) {
			return true
		}
		bits, at := latest[fmt.Sprintf("0/%d", offset/block)], offset%block
		return len(bits) == header+block/8 && bits[header+at/8]>>(at%8)&1 == 1
	}
}

func (b *kafka) graves(t *testing.T, queue string) []grave {
	t.Helper()
	if !b.list(t).Has(b.dead(queue)) {
		return nil
	}
	marked := b.marked(t, queue)
	var found []grave
	for _, r := range b.server.Records(t, b.dead(queue)) {
		if marked(r.Offset) {
			continue
		}
		found = append(found, grave{
			idOf(string(r.Value)), valueOf(r, "x-job-reason"), valueOf(r, "x-job-error"), strings.TrimSuffix(valueOf(r, "x-job-queue"), b.mark),
			valueOf(r, "x-job-process"), valueOf(r, "x-job-transport"), number(valueOf(r, "x-job-at")), string(r.Value),
		})
	}
	return found
}

// lag is how many records of the topics the group has not committed.
func (b *kafka) lag(t *testing.T, queue string, topics ...string) int {
	t.Helper()
	if len(topics) == 0 {
		return 0
	}
	commits := b.committed(t, queue) // before the ends, for jobs that move on meanwhile
	var ends kadm.ListedOffsets
	b.ask(t, "look at the ends of topics", func() (err error) {
		ends, err = b.admin.ListEndOffsets(t.Context(), topics...)
		return cmp.Or(err, ends.Error())
	})
	lag := int64(0)
	ends.Each(func(end kadm.ListedOffset) {
		lag += end.Offset
		if at, known := commits.Lookup(end.Topic, end.Partition); known {
			lag -= at.At
		}
	})
	return int(lag)
}

func (b *kafka) empty(t *testing.T, queue string, _ func() int) func() bool {
	return func() bool {
		topics := b.topics(t, queue)
		if b.share && len(topics) > 0 && topics[0] == b.topic(queue) { // which has no commits
			return len(b.waiting(t, queue, topics[0])) == 0 && b.lag(t, queue, topics[1:]...) == 0
		}
		return b.lag(t, queue, topics...) == 0
	}
}

func (b *kafka) counts(t *testing.T, queue string) (ready, dead int) {
	t.Helper()
	for _, topic := range b.topics(t, queue) {
		if topic == b.due(queue) { // where markers of transactions have offsets, too
			ready += len(b.waiting(t, queue, topic))
		} else {
			ready += b.lag(t, queue, topic)
		}
	}
	return ready, len(b.graves(t, queue))
}

func (b *kafka) keepDeadOn(sink *redisBroker) { b.sink = sink }

func (b *kafka) address() string { return b.server.Addr }

func (b *kafka) proxy(t *testing.T) *testproxy.Proxy { return b.server.Proxy(t).Proxy }

func (b *kafka) traceless() bool { return true }

func (b *kafka) atomic() bool { return false }

func (b *kafka) replaysAtomically() bool { return true }
