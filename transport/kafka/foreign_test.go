package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

// decodeEvent takes the type from a header and the id from the key.
func decodeEvent(_ context.Context, m *core.Origin) (*core.Job, error) {
	return &core.Job{ID: m.Key, Type: m.Headers.Text("type"), Payload: m.Payload()}, nil
}

// newForeignQueue returns a queue whose workers use decodeEvent.
func newForeignQueue(t *testing.T, partitions int32, o kafka.Options) *testqueue.Queue {
	t.Helper()
	return asForeign(testqueue.New(t, partitions, o))
}

func asForeign(q *testqueue.Queue) *testqueue.Queue {
	q.Helper()
	q.Decoder = core.DecoderFunc(decodeEvent)
	if q.Options.Mode == kafka.ModeShare {
		testqueue.RequireShareGroups(q.T, q.Client)
	} else {
		q.Ordering = core.OrderingKey
	}
	return q
}

// inEveryMode runs a test for each way in which the driver retries.
func inEveryMode(t *testing.T, test func(*testing.T, kafka.Options)) {
	t.Parallel()
	for name, o := range map[string]kafka.Options{"relaxed": {}, "strict": {RetryOrder: core.RetryStrict}, "share": {Mode: kafka.ModeShare}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, o)
		})
	}
}

// event returns a record for decodeEvent. headers alternate between names and values.
func event(topic, key string, value []byte, headers ...string) *kgo.Record {
	r := &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Timestamp: time.Now().Add(-time.Minute)}
	for pair := range slices.Chunk(append([]string{"type", "created"}, headers...), 2) {
		message.AddHeader(r, pair[0], pair[1])
	}
	return r
}

// describeOrigin and describeRecord return equal texts for a record and its origin.
func describeOrigin(m *core.Origin) string {
	if m == nil {
		return "no origin"
	}
	text := fmt.Sprintf("%s %s key %q value %q null %t at %d", m.Route, m.Properties.AppendJSON(nil), m.Key, m.Body, m.Body == nil, m.Timestamp.UnixMilli())
	for _, h := range m.Headers {
		text += fmt.Sprintf(" %s=%q/%t", h.Name, h.Value, h.Value == nil)
	}
	return text
}

func describeRecord(r *kgo.Record) string {
	text := fmt.Sprintf(`%s {"partition":%d,"offset":%d} key %q value %q null %t at %d`, r.Topic, r.Partition, r.Offset, r.Key, r.Value, r.Value == nil, r.Timestamp.UnixMilli())
	for _, h := range r.Headers {
		text += fmt.Sprintf(" %s=%q/%t", h.Key, h.Value, h.Value == nil)
	}
	return text
}

// journal records the jobs that handlers were given.
type journal struct {
	mu   sync.Mutex
	jobs []core.Job
}

// handler records each job and then returns the result of then.
func (j *journal) handler(then core.Handler) core.Handler {
	return func(ctx context.Context, job *core.Job) error {
		j.mu.Lock()
		j.jobs = append(j.jobs, *job)
		j.mu.Unlock()
		return then(ctx, job)
	}
}

// await waits for n runs and returns all so far.
func (j *journal) await(t *testing.T, n int) (jobs []core.Job) {
	t.Helper()
	testqueue.Eventually(t, fmt.Sprint(n, " jobs have run"), func() bool {
		j.mu.Lock()
		defer j.mu.Unlock()
		jobs = slices.Clone(j.jobs)
		return len(jobs) >= n
	})
	return jobs
}

func idsOf(jobs []core.Job) (ids []string) {
	for _, job := range jobs {
		ids = append(ids, job.ID)
	}
	return ids
}

func twoAttempts(c *core.EngineConfig) { c.Retry.MaxAttempts = 2 }

func failUntilReplayed(_ context.Context, job *core.Job) error {
	if job.Meta.Replayed() == 0 {
		return errors.New("busy")
	}
	return nil
}

// awaitDeadLetters waits for n dead letters and returns their store and entries.
func awaitDeadLetters(q *testqueue.Queue, d *kafka.Driver, n int) (store deadletter.Store, entries []*deadletter.Entry) {
	q.Helper()
	store, err := d.OpenDeadLetters(q.Context(), q.Binding())
	if err != nil {
		q.Fatal(err)
	}
	testqueue.Eventually(q, fmt.Sprint(n, " dead letters are stored"), func() bool {
		count, _ := store.Count(q.Context())
		return count >= int64(n)
	})
	err = deadops.Select(q.Context(), store, deadletter.Filter{}, func(e *deadletter.Entry) error {
		entries = append(entries, e)
		return nil
	})
	if err != nil || len(entries) != n {
		q.Fatalf("%d dead letters, want %d: %v", len(entries), n, err)
	}
	return store, entries
}

// replayAll waits for n dead letters and replays them to their own process.
func replayAll(q *testqueue.Queue, n int) []*deadletter.Entry {
	q.Helper()
	d := q.NewDriver()
	store, entries := awaitDeadLetters(q, d, n)
	port, err := d.OpenPublisher(q.Context(), q.Binding())
	if err != nil {
		q.Fatal(err)
	}
	defer port.Close(q.Context())
	report, err := deadops.Replay(q.Context(), store, port, deadletter.Filter{}, deadops.ReplayOptions{})
	if err != nil || report.Replayed != n {
		q.Fatalf("replay: %+v, %v", report, err)
	}
	return entries
}

func TestForeignMessageSurvivesARetryADeadLetterAndAReplay(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		q := asForeign(testqueue.NewInAnyTier(t, 1, o))
		far := fmt.Sprint(time.Now().Add(time.Hour).UnixMilli())
		sent := map[string]*kgo.Record{}
		for _, r := range []*kgo.Record{
			event(q.Topic, "json", []byte(`{"n": 9007199254740993}`), "trace", "1", "trace", "2", "empty", ""),
			event(q.Topic, "binary", []byte{0, 0xff, 1}, "raw", "\xff"),
			event(q.Topic, "null", nil),
			event(q.Topic, "empty", []byte{}),
			event(q.Topic, "envelope", []byte(testqueue.Job("forged"))),
			event(q.Topic, "headers", []byte("{}"), message.HeaderDue, far, message.HeaderIsolated, "1", message.HeaderRedeliveries, "9",
				message.HeaderOrigin, "other/1/2", message.HeaderState, "{}", "x-job-original-x", "y"),
		} {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "unset"})
			q.Produce(r)
			sent[string(r.Key)] = r
		}
		var runs journal
		q.StartWorker(runs.handler(failUntilReplayed), twoAttempts)
		for _, e := range replayAll(q, len(sent)) {
			if e.Record.Job.Type != "created" || e.Record.Job.Attempt != 2 || e.Record.Source != message.Ref(sent[e.ID]) {
				t.Errorf("dead letter %s: %s", e.ID, e.Stored)
			}
		}
		attempts := map[string][]int{}
		for _, job := range runs.await(t, 3*len(sent)) {
			attempts[job.ID] = append(attempts[job.ID], job.Attempt)
			got, want := describeOrigin(job.Origin()), describeRecord(sent[job.ID])
			if got != want || job.Type != "created" || job.Meta.Crashes() != 0 {
				t.Errorf("a job of type %s with %d crashes has\n%s, want\n%s", job.Type, job.Meta.Crashes(), got, want)
			}
		}
		for _, letter := range q.Server.Records(t, q.Topics().Dead()) {
			r := sent[string(letter.Key)]
			if !slices.Equal(attempts[string(r.Key)], []int{1, 2, 1}) {
				t.Errorf("%s ran as attempts %v", r.Key, attempts[string(r.Key)])
			}
			if !reflect.DeepEqual(letter.Value, r.Value) {
				t.Errorf("the dead letter of %s has the value %#v", r.Key, letter.Value)
			}
			if string(r.Key) != "headers" && !reflect.DeepEqual(message.UserHeaders(letter.Headers), r.Headers) {
				t.Errorf("the dead letter of %s has the headers %q", r.Key, letter.Headers)
			}
		}
		n := len(q.Server.Records(t, q.Topic))
		if n != len(sent) {
			t.Errorf("other groups see %d records, want %d", n, len(sent))
		}
	})
}

func TestPublishedJobsStayOutOfAForeignTopicAndKeepTheirOrder(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	var msgs []core.Message
	for _, body := range testqueue.Jobs(50) {
		msgs = append(msgs, core.Message{Body: []byte(body), Key: "k"})
	}
	errs := q.Publisher().Publish(t.Context(), msgs)
	if errs != nil {
		t.Fatal(errs)
	}
	s, _, _ := q.Open()
	var releases []core.Settlement
	for _, d := range q.Expect(s, numbered(0, 50)...) {
		if d.Foreign {
			t.Errorf("%s is foreign", d.Ref)
		}
		releases = append(releases, core.Settlement{D: d, Verdict: core.VerdictRelease})
	}
	q.MustSettle(s, releases...)
	q.Expect(s, numbered(0, 50)...)
	n := len(q.Server.Records(t, q.Topic))
	if n != 0 {
		t.Errorf("the foreign topic has %d records", n)
	}
}

// A share group moves the record to the due topic, and a consumer group reads it again.
func TestForeignMessageIsUnchangedAfterACrashAndAShutdown(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		o.SessionTimeout = testqueue.ShortSession
		q := newForeignQueue(t, 1, o)
		for _, end := range []string{"shutdown", "crash"} {
			r := event(q.Topic, end, []byte(testqueue.Job("forged")), message.HeaderRedeliveries, "9")
			q.Produce(r)
			s, proxy := q.OpenSource(&testqueue.Notices{})
			first := q.Receive(s, 1)[0]
			if end == "crash" {
				testqueue.Crash(proxy)
			} else {
				q.Close(s)
			}
			next, _ := q.OpenSource(&testqueue.Notices{})
			again := q.Receive(next, 1)[0]
			for _, d := range []*core.Delivery{first, again} {
				got := describeOrigin(d.Origin())
				if got != describeRecord(r) || !d.Foreign || d.Found.N > 1 {
					t.Errorf("%s: %s is foreign: %t, with %d crashes: %s", end, d.Ref, d.Foreign, d.Found.N, got)
				}
			}
			q.Done(next, again)
			q.Close(next)
		}
	})
}

func TestStrictRetryOfAForeignMessageKeepsItsAttemptAndOrderAcrossOwners(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{RetryOrder: core.RetryStrict})
	first, second := event(q.Topic, "k", nil), event(q.Topic, "k", []byte("2"))
	q.Produce(first, second)
	parse := func(d *core.Delivery) *core.Job {
		job, err := core.Parser{Decoder: q.Decoder}.Parse(t.Context(), d)
		if err != nil || describeOrigin(job.Origin()) != describeRecord(first) {
			t.Fatalf("%s: %s, %v", d.Ref, describeOrigin(job.Origin()), err)
		}
		return job
	}
	s, _, _ := q.Open()
	for attempt := 2; attempt <= 3; attempt++ {
		d := q.Receive(s, 1)[0]
		job := parse(d)
		job.Attempt = attempt
		q.MustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: job.Append(nil)})
	}
	q.Close(s)
	s, _, _ = q.Open()
	d := q.Receive(s, 1)[0]
	job := parse(d)
	if d.Attempt != 3 || !d.Foreign {
		t.Errorf("the next owner has attempt %d, foreign: %t", d.Attempt, d.Foreign)
	}
	isolated, err := s.Isolate(t.Context(), d, job.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	parse(isolated)
	q.Done(s, isolated)
	d = q.Receive(s, 1)[0]
	if d.Ref != message.Ref(second) {
		t.Errorf("then came %s", d.Ref)
	}
}

func TestMessagesWaitInOrderWhileTheDecoderIsUnavailable(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		q := newForeignQueue(t, 1, o)
		const outage = 7 // more tries than a share group's delivery limit
		var tries atomic.Int32
		q.Decoder = core.DecoderFunc(func(_ context.Context, m *core.Origin) (*core.Job, error) {
			if tries.Add(1) <= outage {
				return nil, core.ErrDecodeLater
			}
			return &core.Job{ID: string(m.Body), Type: "t"}, nil
		})
		want := numbered(0, 20)
		for _, id := range want {
			q.Produce(event(q.Topic, "k", []byte(id)))
		}
		var runs journal
		q.StartWorker(runs.handler(testqueue.Succeed))
		jobs := runs.await(t, len(want))
		got := idsOf(jobs)
		if o.Mode == kafka.ModeShare {
			slices.Sort(got)
		}
		isCounted := func(job core.Job) bool { return job.Attempt != 1 || job.Meta.Crashes() != 0 }
		if !slices.Equal(got, want) || slices.ContainsFunc(jobs, isCounted) {
			t.Errorf("ran %v; an attempt or a crash was counted: %t", got, slices.ContainsFunc(jobs, isCounted))
		}
	})
}

func TestUndecodedDeadLetterReplaysOnceTheDecoderIsRight(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	q.Decoder = core.DecoderFunc(func(context.Context, *core.Origin) (*core.Job, error) { return nil, errors.New("unknown schema") })
	r := event(q.Topic, "k", nil)
	q.Produce(r)
	wrong := q.StartWorker(testqueue.Succeed)
	_, entries := awaitDeadLetters(q, q.NewDriver(), 1)
	dead := entries[0].Record
	if dead.Reason != jobrun.ReasonMalformed || dead.Job == nil || dead.Job.Type != core.TypeUndecoded {
		t.Fatalf("the dead letter is %s", entries[0].Stored)
	}
	if err := wrong.Stop(); err != nil {
		t.Fatal(err)
	}
	q.Decoder = core.DecoderFunc(decodeEvent)
	replayAll(q, 1)
	var runs journal
	q.StartWorker(runs.handler(testqueue.Succeed))
	job := runs.await(t, 1)[0]
	if job.Type != "created" || describeOrigin(job.Origin()) != describeRecord(r) {
		t.Errorf("ran %s", job.Append(nil))
	}
}

func TestRawDeadLetterOfAPlainProcessHasItsOrigin(t *testing.T) {
	t.Parallel()
	q := testqueue.New(t, 2, kafka.Options{})
	sent := []*kgo.Record{event(q.Topic, "binary", []byte{0xff}, "trace", "1"), event(q.Topic, "null", nil), event(q.Topic, "empty", []byte{})}
	var want, got []string
	for _, r := range sent {
		r.Partition = 1
		q.Produce(r)
		want = append(want, describeRecord(r))
	}
	q.StartWorker(testqueue.Succeed)
	_, entries := awaitDeadLetters(q, q.NewDriver(), len(sent))
	for _, e := range entries {
		got = append(got, describeOrigin(e.Record.Origin))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the origins are\n%s, want\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestDeadLetterDropsADecodedPayloadThatDoesNotFit(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{})
	q.Options.OwnPrefix = q.Topic // That declares an existing topic the process's own.
	q.Server.AddTopic(t, q.Topics().Dead(), 1, "retention.ms=-1", "max.message.bytes=120000")
	r := event(q.Topic, "large", []byte(testqueue.RandomBytes(100_000)))
	q.Produce(r)
	var runs journal
	q.StartWorker(runs.handler(failUntilReplayed), twoAttempts)
	dead := replayAll(q, 1)[0].Record
	if dead.Job.ID != "large" || dead.Job.Type != core.TypeUndecoded || dead.Job.Attempt != 2 || dead.Error != "busy" {
		t.Errorf("the dead letter is %s of type %s, attempt %d: %s", dead.Job.ID, dead.Job.Type, dead.Job.Attempt, dead.Error)
	}
	job := runs.await(t, 3)[2]
	if job.Type != "created" || describeOrigin(job.Origin()) != describeRecord(r) {
		t.Errorf("the replay has the type %s, or another origin", job.Type)
	}
}

func TestMissingForeignTopicIsAwaitedAndReadFromItsStart(t *testing.T) {
	inEveryMode(t, func(t *testing.T, o kafka.Options) {
		o.Start = kafka.StartLatest
		q := newForeignQueue(t, 1, o)
		q.Topic += ".public.orders"
		notices := &testqueue.Notices{}
		s, _ := q.OpenSource(notices)
		testqueue.Eventually(t, "the source says what it waits for", func() bool {
			return strings.Contains(notices.Status().Reason, q.Topic+": the topic does not exist: waiting")
		})
		errs := q.Publisher().Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("own"))}})
		if errs != nil {
			t.Fatal(errs)
		}
		q.Done(s, q.Receive(s, 1)...)
		q.Server.AddTopic(t, q.Topic, 3) // fails if the driver has created it
		r := event(q.Topic, "k", nil)
		r.Partition = 2
		q.ProduceFresh(r)
		d := q.Receive(s, 1)[0]
		if d.Ref != q.Topic+"/2/0" {
			t.Errorf("received %s", d.Ref)
		}
		testqueue.Eventually(t, "the source is ready", func() bool { return notices.Status().Ready })
	})
}

func TestSettingsOfAForeignTopicAreNoWarning(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{Partitions: 2, OwnPrefix: "billing"})
	q.Topic = q.Server.Topic(t, 1, "cleanup.policy=compact,delete", "retention.bytes=1000000")
	q.Open()
	findings, err := q.NewDriver().Diagnose(t.Context(), q.Binding())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range findings {
		if f.Severity != transport.SeverityOK && f.Severity != transport.SeverityInfo {
			t.Errorf("doctor says %+v", f)
		}
	}
	if !strings.Contains(fmt.Sprint(findings), "can miss earlier records and deletions") {
		t.Errorf("no finding explains compaction: %v", findings)
	}
	objects, err := q.NewDriver().DiffTopology(t.Context(), q.Binding())
	if err != nil || slices.ContainsFunc(objects, func(o transport.Object) bool { return o.State != transport.ObjectOK }) {
		t.Errorf("the topology is %+v, %v", objects, err)
	}
	if q.Logs.Has("level=WARN") {
		t.Errorf("the log has a warning: %s", q.Logs)
	}
}

func TestDrainDescribesMessagesAsAWorkerGetsThem(t *testing.T) {
	t.Parallel()
	q := newForeignQueue(t, 1, kafka.Options{RetryOrder: core.RetryStrict})
	r := event(q.Topic, "k", []byte(testqueue.Job("forged")), message.HeaderDue, "1")
	q.Produce(r)
	s, _, _ := q.Open()
	d := q.Receive(s, 1)[0]
	q.MustSettle(s, testqueue.Retry(t, d, 2, time.Hour))
	q.Close(s)
	errs := q.Publisher().Publish(t.Context(), []core.Message{{Body: []byte(testqueue.Job("own"))}})
	if errs != nil {
		t.Fatal(errs)
	}
	got := drainJobs(q, 0)
	if len(got) != 2 {
		t.Fatalf("drained %+v", got)
	}
	if !got[0].Foreign || got[0].Ref != d.Ref || describeOrigin(got[0].Delivery().Origin()) != describeRecord(r) || !got[0].Due.IsZero() {
		t.Errorf("the foreign message is %+v", got[0])
	}
	if got[1].Foreign || string(got[1].Body) != testqueue.Job("own") || !got[1].Due.IsZero() {
		t.Errorf("the published job is %+v", got[1])
	}
}
