package kafka_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
	"github.com/goconsumer/consumer/transport/kafka/internal/dlq"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// checkExactlyOnce checks that each of n jobs is either replayed or a live dead letter, once,
// and returns how many are replayed.
func (c *dlqFixture) checkExactlyOnce(n int) (replayed int) {
	c.Helper()
	back, left := c.replayed(), c.ids(c.store(c.driver()))
	all := slices.Sorted(slices.Values(append(slices.Clone(back), left...)))
	c.sameIDs("replayed or dead", all, numbered(0, n))
	return len(back)
}

// markRecord returns a state record that marks the offsets [from, to) of partition 0.
func (c *dlqFixture) markRecord(from, to int) *kgo.Record {
	c.Helper()
	bounds, err := cluster.BoundsOf(c.Context(), testqueue.AdminOf(c.raw), c.dead())
	if err != nil {
		c.Fatal(err)
	}
	version, epoch, bitmap := []byte{1}, make([]byte, 4), make([]byte, dlq.BlockSize/8)
	for offset := from; offset < to; offset++ {
		bitmap[offset/8] |= 1 << (offset % 8)
	}
	return &kgo.Record{Topic: c.state(), Key: []byte("0/0"), Value: slices.Concat(version, bounds.TopicID[:], epoch, bitmap)}
}

// firstPage calls do with the first page of a visit.
func (c *dlqFixture) firstPage(s deadletter.Store, do func(deadletter.Page) error) error {
	return s.Visit(c.Context(), func(p deadletter.Page) error {
		if err := do(p); err != nil {
			return err
		}
		return deadletter.ErrEnough
	})
}

// bodiesOf returns the messages that a replay would send.
func bodiesOf(entries []*deadletter.Entry) []core.Message {
	msgs := make([]core.Message, len(entries))
	for i, e := range entries {
		msgs[i] = core.Message{Body: e.Record.Job.Append(nil), ID: e.ID}
	}
	return msgs
}

func TestReplayIsExactlyOnceAcrossDisconnects(t *testing.T) {
	t.Parallel()
	for _, request := range []kmsg.Key{kmsg.InitProducerID, kmsg.Produce, kmsg.EndTxn} {
		for _, direction := range []testproxy.Direction{testproxy.ToServer, testproxy.ToClient} {
			t.Run(fmt.Sprintf("%s %v", request.Name(), direction), func(t *testing.T) {
				t.Parallel()
				const n, batch = 200, 20
				c := newDLQFixture(t, 1)
				c.addDeadLetters(0, n, 1)
				proxy := c.server.Proxy(t)
				d := c.driverAt(proxy.URL())
				port := c.port(d)
				for round := range 3 {
					var passes atomic.Int64
					proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
						if m.Request == request && m.Direction == direction && passes.Add(1) == int64(round+1) {
							return testproxy.Cut
						}
						return testproxy.Pass
					})
					report, err := deadops.Replay(t.Context(), c.store(d), port, deadletter.Filter{Limit: 60}, deadops.ReplayOptions{Batch: batch})
					got := c.checkExactlyOnce(n)
					t.Logf("round %d: %d replayed, %v; %d in all", round, report.Replayed, err, got)
				}
				proxy.FilterMessages(nil)
				if _, err := deadops.Replay(t.Context(), c.store(d), port, deadletter.Filter{}, deadops.ReplayOptions{}); err != nil {
					t.Fatal(err)
				}
				if got := c.checkExactlyOnce(n); got != n {
					t.Errorf("%d are replayed, want all %d", got, n)
				}
			})
		}
	}
}

func TestReplayAbortsTheTransactionOfAKilledOne(t *testing.T) {
	t.Parallel()
	const n = 40
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, n, 1)
	d := c.driver()
	port := c.port(d)
	s := c.store(d)
	killed := c.server.Client(t, kgo.TransactionalID(c.dead()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := killed.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := killed.ProduceSync(t.Context(), c.markRecord(0, 10), testqueue.Record(c.due(), []byte(deadJob(0)))).FirstErr(); err != nil {
		t.Fatal(err)
	}
	killed.Close() // with its transaction open
	if c.checkExactlyOnce(n) != 0 {
		t.Error("an uncommitted replay is visible")
	}
	report, err := deadops.Replay(t.Context(), s, port, deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != n || c.checkExactlyOnce(n) != n {
		t.Errorf("the next replay: %+v, %v", report, err)
	}
}

func TestAbortedMarksAndDeadLettersAreIgnored(t *testing.T) {
	t.Parallel()
	const n = 30
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, n, 1)
	l := c.store(c.driver()).(*kafka.DeadLetters)
	writer := c.server.Client(t, kgo.TransactionalID(c.topic+"-other"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	produce := func(end kgo.TransactionEndTry, records ...*kgo.Record) {
		t.Helper()
		if err := writer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := writer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := writer.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	produce(kgo.TryAbort, c.markRecord(0, 10))
	produce(kgo.TryAbort, c.deadLetter(0, 1000, deadJob(1000)))
	produce(kgo.TryCommit, c.deadLetter(0, n, deadJob(n)))
	c.sameIDs("shown", c.ids(l), numbered(0, n+1))
	purged, err := deadops.Purge(t.Context(), l, deadletter.Filter{}, deadops.PurgeOptions{})
	if purged != n+1 || err != nil || len(c.ids(l)) != 0 {
		t.Errorf("%d purged, %v", purged, err)
	}
}

func TestConcurrentReplaysDuplicateNothing(t *testing.T) {
	t.Parallel()
	const n = 400
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, n, 1)
	errs := make(chan error, 3)
	for range cap(errs) {
		d := c.driver()
		port := c.port(d)
		go func() {
			_, err := deadops.Replay(context.Background(), c.store(d), port, deadletter.Filter{}, deadops.ReplayOptions{Batch: 10})
			errs <- err
		}()
	}
	failed := 0
	for range cap(errs) {
		if err := <-errs; err != nil {
			failed++
			if !strings.Contains(err.Error(), "another dlq command has taken") {
				t.Errorf("the fenced replay: %v", err)
			}
		}
	}
	if failed == cap(errs) {
		t.Error("every replay failed")
	}
	if got := c.checkExactlyOnce(n); got != n {
		t.Errorf("%d are replayed, want all %d", got, n)
	}
}

func TestNewWriterFencesEarlierOnesAndSeesTheirMarks(t *testing.T) {
	t.Parallel()
	const n = 50
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, n, 1)
	first, second := c.driver(), c.driver()
	port := c.port(first)
	err := c.firstPage(c.store(first), func(p deadletter.Page) error {
		purge := func(want, limit int) {
			t.Helper()
			purged, err := deadops.Purge(t.Context(), c.store(second), deadletter.Filter{Limit: limit}, deadops.PurgeOptions{})
			if purged != want || err != nil {
				t.Errorf("%d purged, %v, want %d", purged, err, want)
			}
		}
		purge(10, 10)
		es := p.Entries()
		moved, err := p.(deadops.Mover).Move(t.Context(), port, es[:20], bodiesOf(es[:20]))
		if moved != 10 || err != nil {
			t.Errorf("%d of 20 were moved, 10 of which were purged before: %v", moved, err)
		}
		purge(5, 5)
		moved, err = p.(deadops.Mover).Move(t.Context(), port, es[20:], bodiesOf(es[20:]))
		if moved != 0 || err == nil || !strings.Contains(err.Error(), "another dlq command has taken") {
			t.Errorf("a fenced writer moved %d: %v", moved, err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c.sameIDs("replayed", c.replayed(), numbered(10, 10))
	c.sameIDs("left", c.ids(c.store(second)), numbered(25, 25))
}

// blockingTarget is an external target whose Publish waits until open is closed.
type blockingTarget struct {
	externalTarget
	begun, open chan struct{}
}

func (g *blockingTarget) Publish(ctx context.Context, msgs []core.Message) []error {
	close(g.begun)
	<-g.open
	return g.externalTarget.Publish(ctx, msgs)
}

func TestExternalReplayIsExclusive(t *testing.T) {
	t.Parallel()
	const n = 30
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, n, 1)
	to := &blockingTarget{begun: make(chan struct{}), open: make(chan struct{})}
	done := make(chan error, 1)
	go func() {
		_, err := deadops.Replay(context.Background(), c.store(c.driver()), to, deadletter.Filter{}, deadops.ReplayOptions{})
		done <- err
	}()
	<-to.begun
	d := c.driver()
	refused := make(chan error, 2)
	for _, target := range []deadops.Target{&externalTarget{}, c.port(d)} {
		go func() {
			_, err := deadops.Replay(context.Background(), c.store(d), target, deadletter.Filter{}, deadops.ReplayOptions{})
			refused <- err
		}()
	}
	for range cap(refused) {
		if err := <-refused; err == nil || !strings.Contains(err.Error(), "another replay") {
			t.Errorf("a concurrent replay: %v", err)
		}
	}
	close(to.open)
	if err := <-done; err != nil || len(to.got) != n {
		t.Errorf("the first one has stored %d: %v", len(to.got), err)
	}
	if left := c.checkExactlyOnce(0); left != 0 {
		t.Errorf("%d were replayed to the group, too", left)
	}
}

func TestOldMarksDoNotApplyToARecreatedTopic(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, 20, 1)
	s := c.store(c.driver())
	if purged, err := deadops.Purge(t.Context(), s, deadletter.Filter{}, deadops.PurgeOptions{}); purged != 20 || err != nil {
		t.Fatalf("%d purged, %v", purged, err)
	}
	if _, err := c.admin.DeleteTopic(t.Context(), c.dead()); err != nil {
		t.Fatal(err)
	}
	c.server.AddTopic(t, c.dead(), 1, "retention.ms=-1")
	c.raw.PurgeTopicsFromClient(c.dead())
	c.addDeadLetters(20, 30, 1)
	c.sameIDs("shown", c.ids(s), numbered(20, 30))
	if purged, err := deadops.Purge(t.Context(), s, deadletter.Filter{Type: "t1"}, deadops.PurgeOptions{}); purged == 0 || err != nil || len(c.ids(s)) != 30-purged {
		t.Errorf("%d purged, %v", purged, err)
	}
}

func TestTruncatedDeadLettersAreLogged(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, 20, 1)
	var log bytes.Buffer
	b := c.binding()
	b.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s, err := c.driver().OpenDeadLetters(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	c.server.Produce(t, c.markRecord(10, 40))
	c.sameIDs("shown", c.ids(s), numbered(0, 10))
	if !strings.Contains(log.String(), "the log was truncated: 20 dead letters") {
		t.Errorf("logged %s", log.String())
	}
}

// incompressible returns n random characters that need no JSON escaping.
func incompressible(n int) string {
	random := rand.New(rand.NewPCG(1, 2))
	text := make([]byte, n)
	for i := range text {
		text[i] = byte('0' + random.IntN(70))
		if text[i] == '\\' || text[i] == '"' {
			text[i] = ' '
		}
	}
	return string(text)
}

func TestOversizedReplayFailsAndMarksNothing(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	large := strings.Replace(deadJob(5), `{"n":9007199254740993}`, `{"fill":"`+incompressible(20_000)+`"}`, 1)
	c.addDeadLetters(0, 5, 1)
	c.server.Produce(t, c.deadLetter(0, 5, large))
	small := c.server.Topic(t, 1, "max.message.bytes=2000")
	d := c.driver()
	b := c.binding()
	b.Queue = small
	to, err := d.OpenPublisher(t.Context(), b)
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close(context.Background())
	c.server.SetTopicConfig(t, small+".g.retry.due", topics.ConfigMaxBytes, "2000")
	report, err := deadops.Replay(t.Context(), c.store(d), to, deadletter.Filter{}, deadops.ReplayOptions{})
	if err == nil || report.Replayed != 0 || !strings.Contains(err.Error(), "max.message.bytes") {
		t.Errorf("replay: %+v, %v", report, err)
	}
	c.sameIDs("left", c.ids(c.store(d)), numbered(0, 6))
	if got := c.server.Records(t, small+".g.retry.due"); len(got) != 0 {
		t.Errorf("%d jobs were stored", len(got))
	}
}

func TestLargeDeadLettersAreReplayedTogetherWithSmallOnes(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	fill := func(i int, with string) string {
		return strings.Replace(deadJob(i), `{"n":9007199254740993}`, `{"fill":"`+with+`"}`, 1)
	}
	client := testqueue.LargeBatchClient(t, c.server)
	for i := range 6 { // together they exceed the batch limit, and so does one alone before compression
		body := fill(i, incompressible(300_000))
		if i == 3 {
			body = fill(i, strings.Repeat("a", 3<<20))
		}
		if err := client.ProduceSync(t.Context(), c.deadLetter(0, i, body)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	d := c.driver()
	report, err := deadops.Replay(t.Context(), c.store(d), c.port(d), deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != 6 {
		t.Errorf("replay: %+v, %v", report, err)
	}
	c.sameIDs("replayed", c.replayed(), numbered(0, 6))
}

func TestStateTopicStaysSmall(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	const n = dlq.BlockSize + 100
	c.addDeadLetters(0, n, 1)
	s := c.store(c.driver())
	keys := func() (live map[string]int) {
		live = map[string]int{}
		for _, r := range c.server.Records(t, c.state()) {
			if delete(live, string(r.Key)); r.Value != nil {
				live[string(r.Key)] = len(r.Value)
			}
		}
		return live
	}
	if _, err := deadops.Purge(t.Context(), s, deadletter.Filter{Type: "t2"}, deadops.PurgeOptions{}); err != nil {
		t.Fatal(err)
	}
	scattered := keys()
	if len(scattered) != 2 {
		t.Errorf("after every fourth was purged the state is %v", scattered)
	}
	if _, err := deadops.Purge(t.Context(), s, deadletter.Filter{}, deadops.PurgeOptions{}); err != nil {
		t.Fatal(err)
	}
	if all := keys(); len(all) != 2 || all["0"] == 0 || all["0/1"] == 0 {
		t.Errorf("after all were purged the state is %v", all)
	}
	if live, err := s.Count(t.Context()); live != 0 || err != nil || len(c.ids(s)) != 0 {
		t.Errorf("count: %d, %v", live, err)
	}
	if got := c.server.TopicConfigs(t, c.state()); got[topics.ConfigCleanup] != "compact" || got["segment.bytes"] != "2097152" {
		t.Errorf("the state topic has %s and %s", got[topics.ConfigCleanup], got["segment.bytes"])
	}
}

func TestUnsafeDeadLetterTopicConfigsAreRejected(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, setting, value string
		state                bool
		want                 string
	}{
		{"a dead topic with a retention time", topics.ConfigRetentionTime, "604800000", false, "retention.ms 604800000"},
		{"a dead topic with a retention size", topics.ConfigRetentionBytes, "1000000", false, "retention.bytes 1000000"},
		{"a dead topic that compacts", topics.ConfigCleanup, "compact", false, "cleanup.policy compact"},
		{"a state topic that does not compact", topics.ConfigCleanup, "delete", true, "cleanup.policy delete"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := newDLQFixture(t, 1)
			topic := c.dead()
			if tc.state {
				topic = c.state()
			}
			c.server.SetTopicConfig(t, topic, tc.setting, tc.value)
			open := func(accept ...string) error {
				b := c.binding()
				b.Accept = accept
				p, err := c.driver().OpenPublisher(t.Context(), b)
				if err == nil {
					err = p.Close(t.Context())
				}
				return err
			}
			if err := open(); err == nil || !setuperr.Is(err) || !strings.Contains(err.Error(), topic+" has "+tc.want) {
				t.Errorf("OpenPublisher: %v", err)
			}
			if err := open("retention"); (err != nil) != (tc.setting == topics.ConfigCleanup) {
				t.Errorf("with accept: [retention]: %v", err)
			}
		})
	}
}

// memoryStore is a store of another transport with one page.
type memoryStore struct{ entries []*deadletter.Entry }

func (l *memoryStore) Count(context.Context) (int64, error) { return int64(len(l.entries)), nil }

func (l *memoryStore) Visit(_ context.Context, visit func(deadletter.Page) error) error {
	return visit(l)
}

func (l *memoryStore) Entries() []*deadletter.Entry { return l.entries }

func (l *memoryStore) Remove(_ context.Context, entries []*deadletter.Entry) (int, error) {
	return len(entries), nil
}

func TestReplayFromAnotherTransportGoesOnlyToItsGroup(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	store := &memoryStore{}
	for i := range 10 {
		store.entries = append(store.entries, deadletter.Read([]byte(`{"job":`+deadJob(i)+`,"error":"no","at":1}`)))
	}
	report, err := deadops.Replay(t.Context(), store, c.port(c.driver()), deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != 10 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	c.sameIDs("replayed", c.replayed(), numbered(0, 10))
	if got := c.server.Records(t, c.topic); len(got) != 0 {
		t.Errorf("%d jobs are in the job topic", len(got))
	}
}

// listOffsetsHook signals the third ListOffsets response, in which BoundsOf gets the last stable
// offset.
type listOffsetsHook struct {
	n     atomic.Int32
	third chan struct{}
}

func (l *listOffsetsHook) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == int16(kmsg.ListOffsets) && err == nil && l.n.Add(1) == 3 {
		close(l.third)
	}
}

func TestBoundsWaitForAnOpenTransaction(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 1, kafka.Options{})
	writer := q.Server.Client(t, kgo.TransactionalID(q.Topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	// On a busy machine, a commit may take longer than BoundsOf waits.
	for range 5 {
		if err := writer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		r := &kgo.Record{Topic: q.Topic, Value: []byte("{}")}
		if err := writer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		seen := &listOffsetsHook{third: make(chan struct{})}
		adm := testqueue.AdminOf(q.Server.Client(t, kgo.WithHooks(seen)))
		committed := make(chan error, 1)
		go func() {
			notify.Wait(t.Context(), seen.third)
			committed <- writer.EndTransaction(t.Context(), kgo.TryCommit)
		}()
		b, err := cluster.BoundsOf(t.Context(), adm, q.Topic)
		if err != nil {
			t.Fatal(err)
		}
		if err := <-committed; err != nil {
			t.Fatal(err)
		}
		if b.End[0] > r.Offset {
			return
		}
	}
	t.Error("the bounds exclude a transaction that committed during the call")
}
