package kafka_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// dlqFixture gives direct access to the dead-letter topics of one group.
type dlqFixture struct {
	*testing.T
	server  *testkafka.Server
	topic   string
	options kafka.Options
	raw     *kgo.Client // produces to the partition set in each record
	admin   *kadm.Client
}

// newDLQFixture creates a group's topics. partitions applies to the dead-letter topic.
func newDLQFixture(t *testing.T, partitions int32) *dlqFixture {
	t.Helper()
	testenv.Full(t)
	return newDLQFixtureOn(t, testqueue.Server(t), partitions)
}

func newDLQFixtureOn(t *testing.T, server *testkafka.Server, partitions int32) *dlqFixture {
	t.Helper()
	c := &dlqFixture{T: t, server: server, topic: server.Topic(t, 2), options: kafka.Options{Group: "g"}}
	c.raw = server.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.admin = kadm.NewClient(c.raw)
	if partitions > 1 {
		server.AddTopic(t, c.dead(), partitions, "retention.ms=-1")
	}
	c.port(c.driver())
	return c
}

func (c *dlqFixture) dead() string  { return c.topic + ".g.dead" }
func (c *dlqFixture) state() string { return c.topic + ".g.dead.state" }
func (c *dlqFixture) due() string   { return c.topic + ".g.retry.due" }

func (c *dlqFixture) binding() core.Binding {
	return core.Binding{Process: "job", Queue: c.topic, Concurrency: 8, Options: c.options, Logger: slog.New(slog.DiscardHandler)}
}

func (c *dlqFixture) driver() *kafka.Driver { return c.driverAt("kafka://" + c.server.Seeds()[0]) }

func (c *dlqFixture) driverAt(url string) *kafka.Driver {
	c.Helper()
	return driverAt(c.T, url, kafka.Options{})
}

func (c *dlqFixture) port(d *kafka.Driver) core.PublishPort {
	c.Helper()
	p, err := d.OpenPublisher(c.Context(), c.binding())
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { p.Close(context.Background()) })
	return p
}

func (c *dlqFixture) store(d *kafka.Driver) deadletter.Store {
	c.Helper()
	s, err := d.OpenDeadLetters(c.Context(), c.binding())
	if err != nil {
		c.Fatal(err)
	}
	return s
}

// deadLetter returns the record that a worker would produce for job i.
func (c *dlqFixture) deadLetter(partition int32, i int, body string) *kgo.Record {
	r := &kgo.Record{Topic: c.dead(), Partition: partition, Key: fmt.Appendf(nil, "k%d", i), Value: []byte(body), Timestamp: time.UnixMilli(1720764000000 + int64(i))}
	for name, value := range map[string]string{
		message.HeaderReason: "failed", message.HeaderError: "no", message.HeaderAt: "1720764000", message.HeaderQueue: c.topic, message.HeaderProcess: "job",
		message.HeaderOrigin: fmt.Sprintf("%s/1/%d", c.topic, i), message.HeaderTimestamp: strconv.Itoa(1720760000000 + i), "trace": "kept",
	} {
		message.AddHeader(r, name, value)
	}
	return r
}

func deadJob(i int) string {
	return fmt.Sprintf(`{"v":1,"jobId":"j%05d","jobType":"t%d","payload":{"n":9007199254740993},"meta":{},"attempt":3,"maxAttempts":5,"createdAt":1720764000}`, i, i%4)
}

// addDeadLetters produces n dead letters, round-robin across partitions.
func (c *dlqFixture) addDeadLetters(first, n int, partitions int32) {
	c.Helper()
	var records []*kgo.Record
	for i := first; i < first+n; i++ {
		records = append(records, c.deadLetter(int32(i)%partitions, i, deadJob(i)))
	}
	if err := c.raw.ProduceSync(c.Context(), records...).FirstErr(); err != nil {
		c.Fatal(err)
	}
}

// numbered returns n consecutive job ids.
func numbered(first, n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprintf("j%05d", first+i)
	}
	return ids
}

// ids lists the live dead letters in order.
func (c *dlqFixture) ids(s deadletter.Store) (ids []string) {
	c.Helper()
	if err := deadops.Select(c.Context(), s, deadletter.Filter{}, func(e *deadletter.Entry) error {
		ids = append(ids, e.ID)
		return nil
	}); err != nil {
		c.Fatalf("visit: %v", err)
	}
	return ids
}

// replayed returns the sorted job ids of the due topic.
func (c *dlqFixture) replayed() (ids []string) {
	c.Helper()
	for _, r := range c.server.Records(c, c.due()) {
		job, err := core.Decode(r.Value)
		if err != nil {
			c.Fatalf("decode %s from the due topic: %v", r.Value, err)
		}
		ids = append(ids, job.ID)
	}
	slices.Sort(ids)
	return ids
}

func (c *dlqFixture) sameIDs(what string, got, want []string) {
	c.Helper()
	if !slices.Equal(got, want) {
		c.Errorf("%s: %d ids %v, want %d: %v", what, len(got), got[:min(len(got), 20)], len(want), want[:min(len(want), 20)])
	}
}

func TestListingDeadLettersIsReadOnlyAndOldestFirst(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int32{1, 3} {
		t.Run(fmt.Sprintf("%d partitions", partitions), func(t *testing.T) {
			t.Parallel()
			c := newDLQFixture(t, partitions)
			const n = 1100 // more than a page
			c.addDeadLetters(0, n, partitions)
			s := c.store(c.driver())
			for range 2 {
				c.sameIDs("shown", c.ids(s), numbered(0, n))
			}
			if live, err := s.Count(t.Context()); live != n || err != nil {
				t.Errorf("count: %d, %v", live, err)
			}
			if marks := c.server.Records(t, c.state()); len(marks) != 0 {
				t.Errorf("listing wrote %d marks", len(marks))
			}
		})
	}
}

func TestMissingDeadLetterTopicIsEmptyAndNotCreated(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	c.options.Group = "nobody"
	s := c.store(c.driver())
	c.sameIDs("shown", c.ids(s), nil)
	if n, err := s.Count(t.Context()); n != 0 || err != nil {
		t.Errorf("count: %d, %v", n, err)
	}
	found, err := c.admin.ListTopics(t.Context(), c.topic+".nobody.dead")
	if err != nil || found.Has(c.topic+".nobody.dead") {
		t.Errorf("listing created the topic (%v)", err)
	}
}

func TestPurgeKeepsTheOrderOfTheRest(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int32{1, 3} {
		t.Run(fmt.Sprintf("%d partitions", partitions), func(t *testing.T) {
			t.Parallel()
			c := newDLQFixture(t, partitions)
			const n = 2400 // some pages
			c.addDeadLetters(0, n, partitions)
			s, want := c.store(c.driver()), numbered(0, n)
			for _, kind := range []string{"t1", "t3", "t0"} {
				purged, err := deadops.Purge(t.Context(), s, deadletter.Filter{Type: kind}, deadops.PurgeOptions{})
				if purged != n/4 || err != nil {
					t.Fatalf("%d purged, %v", purged, err)
				}
				want = slices.DeleteFunc(want, func(id string) bool {
					i, _ := strconv.Atoi(id[1:])
					return fmt.Sprintf("t%d", i%4) == kind
				})
				c.sameIDs("left of "+kind, c.ids(c.store(c.driver())), want)
				if live, err := s.Count(t.Context()); live != int64(len(want)) || err != nil {
					t.Errorf("count: %d, %v, want %d", live, err, len(want))
				}
			}
			purged, err := deadops.Purge(t.Context(), s, deadletter.Filter{}, deadops.PurgeOptions{})
			if purged != len(want) || err != nil || len(c.ids(s)) > 0 {
				t.Errorf("the last purge: %d, %v", purged, err)
			}
			c.addDeadLetters(n, 5, partitions)
			c.sameIDs("new ones", c.ids(s), numbered(n, 5))
			if got := len(c.server.Records(t, c.dead())); got != n+5 {
				t.Errorf("the topic has %d records, want all %d", got, n+5)
			}
		})
	}
}

func TestReplayGoesOnlyToItsOwnGroup(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	var records []*kgo.Record
	var chosen, others []string
	for i := range 300 {
		id := fmt.Sprintf("j%05d", i)
		body := deadJob(i)
		switch {
		case i%10 == 3:
			body = "unreadable"
			others = append(others, message.ID(&kgo.Record{Topic: c.topic, Partition: 1, Offset: int64(i)}))
		case i%4 == 2:
			body = strings.Replace(body, `"meta":{}`, `"meta":{"crashes":2,"deferred":3,"lastError":"x","replayed":1,"own":9007199254740993}`, 1)
			chosen = append(chosen, id)
		default:
			others = append(others, id)
		}
		records = append(records, c.deadLetter(0, i, body))
	}
	if err := c.raw.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	d := c.driver()
	s := c.store(d)
	dry, err := deadops.Replay(t.Context(), s, c.port(d), deadletter.Filter{Type: "t2"}, deadops.ReplayOptions{DryRun: true})
	if err != nil || dry.Replayed != len(chosen) || len(c.replayed()) > 0 {
		t.Fatalf("a dry run: %+v, %v", dry, err)
	}
	report, err := deadops.Replay(t.Context(), s, c.port(d), deadletter.Filter{Type: "t2"}, deadops.ReplayOptions{Batch: 7})
	if err != nil || report.Replayed != len(chosen) || report.Doubled != 0 {
		t.Fatalf("replay: %+v, %v; want %d", report, err, len(chosen))
	}
	c.sameIDs("left", c.ids(s), others)
	c.sameIDs("replayed", c.replayed(), chosen)
	for _, r := range c.server.Records(t, c.due()) {
		job, err := core.Decode(r.Value)
		if err != nil {
			t.Fatal(err)
		}
		i, _ := strconv.Atoi(job.ID[1:])
		want := strings.NewReplacer(`"meta":{}`, `"meta":{"replayed":2,"own":9007199254740993}`, `"attempt":3`, `"attempt":1`).Replace(deadJob(i))
		if string(r.Value) != want || string(r.Key) != fmt.Sprintf("k%d", i) {
			t.Errorf("a replayed job is %s with key %s, want %s", r.Value, r.Key, want)
		}
		got := map[string]string{}
		for _, h := range r.Headers {
			got[h.Key] = string(h.Value)
		}
		if got["trace"] != "kept" || got[message.HeaderOrigin] != fmt.Sprintf("%s/1/%d", c.topic, i) || got[message.HeaderReason] != "" || got[message.HeaderError] != "" || time.Since(r.Timestamp) > time.Hour {
			t.Errorf("a replayed job has the headers %v and the time %s", got, r.Timestamp)
		}
	}
	if got := c.server.Records(t, c.topic); len(got) != 0 {
		t.Errorf("%d jobs are in the job topic, which other groups read too", len(got))
	}
}

func TestReplayToAnotherGroupOfTheCluster(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, 50, 1)
	d := c.driver()
	other := c.binding()
	other.Options = kafka.Options{Group: "other"}
	to, err := d.OpenPublisher(t.Context(), other)
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close(context.Background())
	report, err := deadops.Replay(t.Context(), c.store(d), to, deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != 50 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
	if got := c.server.Records(t, c.topic+".other.retry.due"); len(got) != 50 || len(c.replayed()) != 0 || len(c.ids(c.store(d))) != 0 {
		t.Errorf("the target group has %d jobs and the source group %d", len(got), len(c.replayed()))
	}
}

// externalTarget is a replay target on another broker. It rejects one job in every refuse.
type externalTarget struct {
	refuse int
	got    []string
}

func (e *externalTarget) Publish(_ context.Context, msgs []core.Message) []error {
	errs := make([]error, len(msgs))
	for i, m := range msgs {
		if e.refuse > 0 && i%e.refuse == e.refuse-1 {
			errs[i] = errors.New("refused")
			continue
		}
		e.got = append(e.got, m.ID)
	}
	return errs
}

func TestRejectedExternalReplayKeepsTheDeadLetter(t *testing.T) {
	t.Parallel()
	c := newDLQFixture(t, 1)
	c.addDeadLetters(0, 40, 1)
	s := c.store(c.driver())
	to := &externalTarget{refuse: 2}
	report, err := deadops.Replay(t.Context(), s, to, deadletter.Filter{}, deadops.ReplayOptions{Batch: 10})
	if err == nil || report.Replayed != 5 {
		t.Errorf("replay: %+v, %v; want 5 of the first 10 and the error", report, err)
	}
	var want []string
	for i, id := range numbered(0, 40) {
		if i >= 10 || i%2 == 1 {
			want = append(want, id)
		}
	}
	c.sameIDs("left", c.ids(s), want)
	if len(to.got) != 5 {
		t.Errorf("stored elsewhere: %v", to.got)
	}
}

func TestImportedDeadLettersKeepTheirDetails(t *testing.T) {
	t.Parallel()
	store, err := driverAt(t, "kafka://"+fake(t), kafka.Options{}).OpenDeadLetters(t.Context(), ordersBinding())
	if err != nil {
		t.Fatal(err)
	}
	large, _ := core.Decode([]byte(testqueue.Job("a")))
	records := []*core.DeadRecord{
		{Job: large, Reason: jobrun.ReasonTooLarge, Error: "e", At: time.Unix(1720764000, 0), Source: "old/0/7"},
		{Raw: []byte("not json"), Reason: jobrun.ReasonMalformed, At: time.Unix(1720764001, 0)},
	}
	if errs := store.(core.DeadSink).Store(t.Context(), records); errs != nil {
		t.Fatal(errs)
	}
	var got []byte
	err = deadops.Select(t.Context(), store, deadletter.Filter{}, func(e *deadletter.Entry) error {
		got = append(got, e.Stored...)
		return nil
	})
	if want := deadletter.Append(deadletter.Append(nil, records[0]), records[1]); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestInspectAndReplayWorkBeforeTheOffsetsTopicExists(t *testing.T) {
	t.Parallel()
	const n = 3
	c := newDLQFixtureOn(t, testkafka.Start(t), 1)
	d := c.driver()
	stats, err := d.Inspect(t.Context(), c.binding())
	if err != nil {
		t.Fatal(err)
	}
	if *stats.Ready != 0 || *stats.Dead != 0 {
		t.Errorf("%d are ready and %d dead", *stats.Ready, *stats.Dead)
	}
	c.addDeadLetters(0, n, 1)
	report, err := deadops.Replay(t.Context(), c.store(d), c.port(d), deadletter.Filter{}, deadops.ReplayOptions{})
	if report.Replayed != n || err != nil {
		t.Errorf("%+v, %v", report, err)
	}
}
