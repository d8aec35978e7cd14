package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/tier"
	"github.com/goconsumer/consumer/internal/testenv/testkafka"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

func TestB40_ARetryKeepsKeyHeadersAndWhereTheJobCameFrom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2, Options{})
	foreign := []kgo.RecordHeader{
		{Key: "traceparent", Value: []byte("00-1-2-03")}, {Key: "twice", Value: []byte{1}}, {Key: "twice", Value: []byte{0xff}}, {Key: "null"},
	}
	born := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	w.produce(&kgo.Record{Topic: w.topic, Partition: 1, Key: []byte("k\xff"), Value: []byte(job("a")), Headers: foreign, Timestamp: born})
	s, _, _ := w.open()
	started := time.Now().Truncate(time.Millisecond)
	check := func(d *core.Delivery) {
		t.Helper()
		var got []kgo.RecordHeader
		for _, h := range d.Headers {
			got = append(got, kgo.RecordHeader{Key: h.Name, Value: h.Value.([]byte)})
		}
		same := func(a, b kgo.RecordHeader) bool {
			return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
		}
		if !slices.EqualFunc(got, foreign, same) || d.Key != "k\xff" {
			t.Errorf("key %q, headers %v, want k\\xff and %v", d.Key, got, foreign)
		}
	}
	d := w.receive(s, 1)[0]
	for range 2 {
		check(d)
		w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: []byte(job("a")), Delay: 30 * time.Millisecond})
		d = w.receive(s, 1)[0]
	}
	check(d)
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, Error: "no", At: time.Now(), Source: d.Ref}})
	for _, topic := range []string{w.topology().Due(), w.topology().Dead()} {
		for _, r := range w.server.Records(t, topic) {
			if r.Timestamp.Before(started) {
				t.Errorf("%s has the timestamp %s of the job, from which retention would count", message.Ref(r), r.Timestamp)
			}
			if got := message.IntHeader(r, message.HeaderTimestamp); got != born.UnixMilli() {
				t.Errorf("%s says the job is from %d, want %d", message.Ref(r), got, born.UnixMilli())
			}
			if got, want := message.Origin(r), w.topic+"/1/0"; got != want {
				t.Errorf("%s says the job came from %s, want %s", message.Ref(r), got, want)
			}
		}
	}
}

func TestHowLateADelayedJobIsWasToldWhenItComes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, job("a"))
	s, n, _ := w.open()
	first := w.receive(s, 1)[0]
	asked := time.Now()
	const delay = 50 * time.Millisecond
	w.mustSettle(s, core.Settlement{D: first, Verdict: core.VerdictRetry, Next: []byte(job("a")), Delay: delay})
	w.receive(s, 1)
	came := time.Now()
	if late := n.lateness(); len(late) != 1 || late[0] < 0 || late[0] > came.Sub(asked)-delay {
		t.Errorf("told to be late: %v, want once and at most %s", late, came.Sub(asked)-delay)
	}
}

// A crash right after the move out of a tier would leave two copies, each with runs of its
// own.
func TestACopyOfASuspectGoesThroughNoTier(t *testing.T) {
	t.Parallel()
	top := topology{Set: topics.Set{Topic: "orders", Group: "g"}}
	var err error
	if top.Ladder, err = tier.NewLadder([]time.Duration{time.Millisecond, crashPause}); err != nil {
		t.Fatal(err)
	}
	s := &source{topology: top}
	of := record("orders", []byte(job("a")))
	for what, r := range map[string]*kgo.Record{
		"charged":                     s.chargedOf(of, of.Value),
		"given out in vain, by share": (&shareSource{group: s}).movedOf(&claim{record: of, found: 1}),
	} {
		if r.Topic != top.Due() || message.Due(r).Before(time.Now().Add(crashPause/2)) {
			t.Errorf("%s: it goes to %s, due %v, want %s in %v", what, r.Topic, message.Due(r), top.Due(), crashPause)
		}
	}
}

func TestSixtyHopsAddNothingToARecord(t *testing.T) {
	t.Parallel()
	top := topology{Set: topics.Set{Topic: "orders", Group: "g"}}
	top.Ladder, _ = Options{}.ladder()
	r := &kgo.Record{Topic: "orders", Offset: 7, Value: []byte(job("a")), Headers: []kgo.RecordHeader{{Key: "own", Value: []byte("x")}}, Timestamp: time.Now()}
	size := 0
	for i := range 60 {
		next := message.Forward(r)
		if i%7 == 0 {
			next = message.NextAttempt(r, []byte(job("a")))
		}
		top.Route(next, time.Now().Add(50*time.Hour), 50*time.Hour)
		r = next
		n := 0
		for _, h := range r.Headers {
			n += len(h.Key) + len(h.Value)
		}
		if size == 0 {
			size = n
		}
		if n != size || len(r.Value) != len(job("a")) {
			t.Fatalf("hop %d: headers of %d bytes, %d at first", i, n, size)
		}
	}
}

func TestWhatTheBrokerWillNeverTakeIsTooLargeAndStopsNothingElse(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.server.AddTopic(t, w.topology().Due(), 1, "max.message.bytes=2000", "retention.ms=-1")
	w.push(0, jobs(3)...)
	s, _, _ := w.open()
	ds := w.receive(s, 3)
	errs := w.settle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: []byte(job(hexNoise(4000)))},
		core.Settlement{D: ds[1], Verdict: core.VerdictDone},
		core.Settlement{D: ds[2], Verdict: core.VerdictRetry, Next: ds[2].Body, Delay: time.Hour},
	)
	if !errors.Is(errs[0], core.ErrTooLarge) || errs[1] != nil || errs[2] != nil {
		t.Errorf("answers are %v, want ErrTooLarge, nil, nil", errs)
	}
	if got, _ := w.committed(w.topic, 0); got.Base != 0 || !slices.Equal(got.Runs, []offsets.Range{{From: 1, To: 3}}) {
		t.Errorf("committed is %+v, want 0 and 1 to 3", got)
	}
	w.done(s, ds[0])
}

// spacious is a body that is much larger than any topic's limit, and small when it is
// compressed.
func spacious() string { return job(strings.Repeat("a", 3<<20)) }

// spaciousClient produces such bodies.
func spaciousClient(t *testing.T, server *testkafka.Server) *kgo.Client {
	t.Helper()
	return server.Client(t, kgo.ProducerBatchMaxBytes(16<<20))
}

func TestWhatFitsIntoATopicCompressedFitsIntoItsRetriesAndDeadLetters(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	if err := spaciousClient(t, w.server).ProduceSync(t.Context(), record(w.topic, []byte(spacious()))).FirstErr(); err != nil {
		t.Fatal(err)
	}
	s, n, _ := w.open()
	d := w.receive(s, 1)[0]
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body})
	again := w.receive(s, 1)[0]
	w.mustSettle(s, core.Settlement{D: again, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonTooLarge, At: time.Now()}})
	dead := w.server.Records(t, w.topology().Dead())
	if len(dead) != 1 || string(dead[0].Value) != spacious() {
		t.Errorf("there are %d dead letters, want the job as it came", len(dead))
	}
	p, err := s.driver.OpenPublisher(t.Context(), w.binding())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(context.Background())
	if errs := p.Publish(t.Context(), []core.Message{{Body: []byte(spacious())}, {Body: []byte(spacious()), Delay: time.Millisecond}}); errs != nil {
		t.Errorf("publish: %v", errs)
	}
	w.done(s, w.receive(s, 2)...)
	if status := n.now(); !status.Ready {
		t.Errorf("the source is not ready: %s", status.Reason)
	}
}

func TestADeadLetterThatIsTooLargeWaitsForALargerLimitAndStopsNothingElse(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	dead := w.topology().Dead()
	w.server.AddTopic(t, dead, 1, "max.message.bytes=2000", "retention.ms=-1")
	w.push(0, job(hexNoise(4000)), job("small"))
	s, n, _ := w.open()
	ds := w.receive(s, 2)
	bury := func(d *core.Delivery) error {
		return w.settle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, At: time.Now()}})[0]
	}
	if err := bury(ds[0]); !errors.Is(err, core.ErrTooLarge) || !strings.Contains(err.Error(), dead) || !strings.Contains(err.Error(), "raise its max.message.bytes") {
		t.Errorf("the answer is %v, want that topic %s has to take larger records", err, dead)
	}
	if err := bury(ds[1]); err != nil {
		t.Errorf("the other dead letter: %v", err)
	}
	if status := n.now(); !status.Ready {
		t.Errorf("the source is not ready: %s", status.Reason)
	}
	w.server.SetTopicConfig(t, dead, topics.ConfigMaxBytes, "20000")
	eventually(t, "the dead letter is taken", func() bool { return bury(ds[0]) == nil })
	if got := w.server.Records(t, dead); len(got) != 2 {
		t.Errorf("there are %d dead letters, want 2", len(got))
	}
	if got, _ := w.committed(w.topic, 0); got.Base != 2 {
		t.Errorf("committed is %+v, want 2", got)
	}
}

func TestGroupsOnOneTopicSeeNothingOfEachOther(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2, Options{})
	w.push(0, job("a"))
	w.push(1, job("b"))
	s, _, _ := w.open()
	other := *w
	other.options.Group = "other-" + w.options.Group[max(len(w.options.Group)-40, 0):]
	o, _, _ := other.open()
	ds, theirs := w.receive(s, 2), other.receive(o, 2)
	w.mustSettle(s,
		core.Settlement{D: ds[0], Verdict: core.VerdictRetry, Next: ds[0].Body},
		core.Settlement{D: ds[1], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, At: time.Now()}},
	)
	other.done(o, theirs...)
	w.done(s, w.receive(s, 1)...)
	other.receiveNothing(o, 300*time.Millisecond)
	if n := len(w.server.Records(t, other.topology().Dead())); n != 0 {
		t.Errorf("the other group has %d dead letters", n)
	}
}

func TestACrashLetsFewRecordsMoveOutOfATierOnceMore(t *testing.T) {
	t.Parallel()
	const n = 4 * mostMoved
	w := newWorld(t, 1, Options{DelayTiers: []time.Duration{time.Second}, SessionTimeout: kitSession})
	top := w.topology()
	s, _, proxy := w.open()
	proxy.FilterMessages(func(m testkafka.Message) testproxy.Action {
		if m.Request == kmsg.OffsetCommit && m.Direction == testproxy.ToServer {
			return testproxy.Drop
		}
		return testproxy.Pass
	})
	waiting := make([]*kgo.Record, n)
	for i, body := range jobs(n) {
		waiting[i] = &kgo.Record{Topic: top.Tier(time.Second), Value: []byte(body)}
		message.SetDue(waiting[i], time.Now())
	}
	w.produce(waiting...)
	moved := func() int { return len(w.server.Records(t, top.Due())) }
	eventually(t, "records move on", func() bool { return moved() >= mostMoved })
	w.receiveNothing(s, 500*time.Millisecond) // no commit says that they may run
	crash(proxy)

	s, _, _ = w.open()
	ids := map[string]bool{}
	for len(ids) < n {
		d := w.receive(s, 1)[0]
		ids[string(d.Body)] = true
		w.done(s, d)
	}
	if twice := moved() - n; twice > mostMoved {
		t.Errorf("%d of %d records moved on once more, want at most %d", twice, n, mostMoved)
	}
}

func TestTiersThatAreNoLongerConfiguredAreReadToTheirEnd(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{DelayTiers: []time.Duration{700 * time.Millisecond}})
	w.push(0, job("a"))
	s, _, _ := w.open()
	d := w.receive(s, 1)[0]
	due := time.Now().Add(time.Second)
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRetry, Next: d.Body, Delay: time.Second})
	w.close(s)
	w.options.DelayTiers = []time.Duration{time.Minute}
	s, _, _ = w.open()
	w.done(s, w.receive(s, 1)...)
	if early := time.Until(due); early > 0 {
		t.Errorf("the job came %s early", early)
	}
}

func TestTopicsAreMadeWithoutRetentionAndOnesWithItAreRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, Options{})
	s, _, _ := w.open()
	w.close(s)
	top := w.topology()
	existing, err := w.admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range top.Retries() {
		if n := len(existing[name].Partitions); n != 3 {
			t.Errorf("%s has %d partitions, want 3 as the jobs' topic", name, n)
		}
	}
	limit, _ := strconv.Atoi(w.server.TopicConfigs(t, w.topic)[topics.ConfigMaxBytes])
	for _, name := range append(top.Retries(), top.Dead()) {
		got := w.server.TopicConfigs(t, name)
		if got[topics.ConfigCleanup] != "delete" || got[topics.ConfigRetentionTime] != "-1" || got[topics.ConfigRetentionBytes] != "-1" ||
			got[topics.ConfigMaxBytes] != strconv.Itoa(limit+topics.HeaderAllowance) {
			t.Errorf("%s has %s %s, %s %s, %s %s, %s %s", name, topics.ConfigCleanup, got[topics.ConfigCleanup], topics.ConfigRetentionTime, got[topics.ConfigRetentionTime],
				topics.ConfigRetentionBytes, got[topics.ConfigRetentionBytes], topics.ConfigMaxBytes, got[topics.ConfigMaxBytes])
		}
	}
	if got := w.server.TopicConfigs(t, top.DeadState())[topics.ConfigCleanup]; got != "compact" {
		t.Errorf("%s has cleanup.policy %s", top.DeadState(), got)
	}
	for _, name := range []string{top.Due(), top.Dead()} {
		w.server.SetTopicConfig(t, name, topics.ConfigRetentionTime, "86400000")
		if _, err := w.refused(); !strings.Contains(fmt.Sprint(err), name) || !strings.Contains(fmt.Sprint(err), "retention") {
			t.Errorf("with a finite retention of %s the start says %v", name, err)
		}
		w.server.SetTopicConfig(t, name, topics.ConfigRetentionTime, "-1")
	}
}

// refused opens a source that must not open.
func (w *world) refused() (*core.SetupError, error) {
	w.Helper()
	d, _ := openDriver(w, w.server, w.options)
	s, err := d.OpenSource(w.Context(), w.binding(), &ear{})
	if err == nil {
		w.close(s.(*source))
	}
	setup, ok := errors.AsType[*core.SetupError](err)
	if !ok {
		w.Errorf("the start says %v, want a *core.SetupError", err)
	}
	return setup, err
}

func TestWhatIsMissingWithDeclarePassiveIsNamed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Declare: DeclarePassive})
	if _, err := w.refused(); !strings.Contains(fmt.Sprint(err), w.topology().Dead()+" does not exist") {
		t.Errorf("the start says %v", err)
	}
}

func TestWhatIsMissingWithDeclareNoneIsNamedWhereNothingCouldBeDoneWithoutIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Declare: DeclareNone})
	if _, err := w.refused(); !strings.Contains(fmt.Sprint(err), w.topology().Due()+" does not exist: create it, or set kafka.declare: auto") {
		t.Errorf("without a due store the start says %v", err)
	}
	publish := func() error {
		d, _ := openDriver(w, w.server, w.options)
		port, err := d.OpenPublisher(t.Context(), w.binding())
		if err == nil {
			err = errors.Join(errors.Join(port.Publish(t.Context(), []core.Message{{Body: []byte(job("a"))}})...), port.Close(t.Context()))
		}
		return err
	}
	if err := publish(); err != nil {
		t.Errorf("a publisher needs the jobs' topic alone: %v", err)
	}
	w.server.AddTopic(t, w.topology().Due(), 1)
	s, _, _ := w.open() // the others may come later
	w.done(s, w.receive(s, 1)...)
	w.topic += "-other"
	if err := publish(); !core.IsSetup(err) || !strings.Contains(fmt.Sprint(err), w.topic+" does not exist") {
		t.Errorf("a publish to a topic that is not there: %v", err)
	}
	if _, err := w.refused(); !strings.Contains(fmt.Sprint(err), w.topic+" does not exist") {
		t.Errorf("without the topic the start says %v", err)
	}
}
