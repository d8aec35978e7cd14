package kafka

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// hexNoise is text that does not shrink to less than n bytes.
func hexNoise(n int) string { return hex.EncodeToString([]byte(noise(n))) }

// newStrictWorld is one partition in strict order.
func newStrictWorld(t *testing.T, o Options) *world {
	t.Helper()
	o.RetryOrder = RetryStrict
	w := newWorld(t, 1, o)
	w.order = core.OrderingKey
	return w
}

// pushKeyed produces a job for each name, whose key is its first letter.
func (w *world) pushKeyed(names ...string) {
	w.Helper()
	var records []*kgo.Record
	for _, name := range names {
		records = append(records, &kgo.Record{Topic: w.topic, Key: []byte(name[:1]), Value: []byte(job(name))})
	}
	w.produce(records...)
}

// expect receives jobs and checks that they are these, in this order.
func (w *world) expect(s *source, names ...string) []*core.Delivery {
	w.Helper()
	ds := w.receive(s, len(names))
	for i, d := range ds {
		j, err := core.Decode(d.Body)
		if err != nil {
			w.Fatal(err)
		}
		if j.ID != names[i] {
			w.Fatalf("%s came, want %s of %v", j.ID, names[i], names)
		}
	}
	return ds
}

// retried is the settlement of a job's next attempt.
func retried(t testing.TB, d *core.Delivery, attempt int, delay time.Duration) core.Settlement {
	t.Helper()
	j, err := core.Decode(d.Body)
	if err != nil {
		t.Fatal(err)
	}
	j.Attempt = attempt
	j.Meta.SetLastError("busy")
	return core.Settlement{D: d, Verdict: core.VerdictRetry, Next: j.Append(nil), Delay: delay}
}

func TestLaterJobsOfAKeyWaitForARetryAlsoAtTheNextOwner(t *testing.T) {
	t.Parallel()
	const delay = 4 * time.Second
	w := newStrictWorld(t, Options{SessionTimeout: time.Second})
	w.pushKeyed("a1", "a2", "b1", "a3", "b2")
	s, _, proxy := w.open()
	ds := w.expect(s, "a1", "b1")
	due := time.Now().Add(delay)
	w.mustSettle(s, retried(t, ds[0], 2, delay))
	w.done(s, ds[1])
	w.done(s, w.expect(s, "b2")...)
	crash(proxy)
	s, _, _ = w.open()
	a1 := w.expect(s, "a1")[0]
	if early := time.Until(due); early > 0 {
		t.Errorf("the retry came %s early", early)
	}
	if a1.Attempt != 2 || a1.Found.N != 0 {
		t.Errorf("the retry came as attempt %d, found %d times, want 2 and 0", a1.Attempt, a1.Found.N)
	}
	third := retried(t, a1, 3, 300*time.Millisecond)
	due = time.Now().Add(third.Delay)
	w.mustSettle(s, third)
	a1 = w.expect(s, "a1")[0]
	if early := time.Until(due); early > 0 {
		t.Errorf("the third attempt came %s early", early)
	}
	if a1.Attempt != 3 || string(a1.Body) != string(third.Next) {
		t.Errorf("the same owner gave attempt %d back as %s, want 3 and %s", a1.Attempt, a1.Body, third.Next)
	}
	w.done(s, a1)
	w.done(s, w.expect(s, "a2")...)
	w.done(s, w.expect(s, "a3")...)
	if got, meta := w.committed(w.topic, 0); got.Base != 5 || len(meta.Holds) > 0 {
		t.Errorf("committed is %+v with holds %v, want 5 and none", got, meta.Holds)
	}
	if n := len(w.server.Records(t, w.topology().Due())); n != 0 {
		t.Errorf("%d retries were stored elsewhere", n)
	}
}

func TestAKeyThatWaitsMovesWithItsPartition(t *testing.T) {
	t.Parallel()
	const delay = 6 * time.Second
	w := newWorld(t, 2, Options{RetryOrder: RetryStrict})
	w.order = core.OrderingKey
	for partition := range int32(2) {
		for _, name := range []string{"a1", "a2"} {
			w.produce(&kgo.Record{Topic: w.topic, Partition: partition, Key: []byte("a"), Value: []byte(job(name))})
		}
	}
	first, _, _ := w.open()
	due := time.Now().Add(delay)
	for _, d := range w.receive(first, 2) {
		w.mustSettle(first, retried(t, d, 2, delay))
	}
	second, _, _ := w.open()
	eventually(t, "each has a partition", func() bool { return len(owns(first)) == 1 && len(owns(second)) == 1 })
	for _, s := range []*source{first, second} {
		a1 := w.expect(s, "a1")[0]
		if early := time.Until(due); early > 0 || a1.Attempt != 2 || a1.Found.N != 0 {
			t.Errorf("%s came as attempt %d, found %d times, %s early", a1.Ref, a1.Attempt, a1.Found.N, early)
		}
		w.done(s, a1)
		w.done(s, w.expect(s, "a2")...)
	}
}

func TestAGroupChangesBetweenStrictAndRelaxedOrder(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.pushKeyed("a1", "a2", "b1")
	s, _, _ := w.open()
	a1 := w.expect(s, "a1", "b1")[0]
	due := time.Now().Add(2 * time.Second)
	w.mustSettle(s, retried(t, a1, 2, time.Until(due)))
	w.close(s)
	w.options.RetryOrder = RetryRelaxed
	s, _, _ = w.open()
	all := w.receive(s, 3)
	if early := time.Until(due); early > 0 {
		t.Errorf("the retry came %s early", early)
	}
	slices.SortFunc(all, func(a, b *core.Delivery) int { return strings.Compare(a.Ref, b.Ref) })
	a1, b1 := all[0], all[2]
	if a1.Attempt != 2 {
		t.Errorf("the retry came as attempt %d, want 2", a1.Attempt)
	}
	w.done(s, all[1])
	w.mustSettle(s, retried(t, a1, 3, 0))
	a1 = w.expect(s, "a1")[0]
	if !strings.HasPrefix(a1.Ref, w.topology().Due()) {
		t.Errorf("in relaxed order the retry came from %s", a1.Ref)
	}
	w.done(s, a1)
	w.close(s)
	w.options.RetryOrder = RetryStrict
	s, _, _ = w.open()
	again := w.expect(s, "b1")[0]
	if again.Found.N != 0 || again.Ref != b1.Ref {
		t.Errorf("%s was found %d times after a clean end", again.Ref, again.Found.N)
	}
	w.done(s, again)
	if got, _ := w.committed(w.topic, 0); got.Base != 3 {
		t.Errorf("committed is %+v, want 3", got)
	}
}

func TestABodyThatIsNoEnvelopeKeepsItsAttemptsOverARestart(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.produce(&kgo.Record{Topic: w.topic, Key: []byte("a"), Value: []byte("first")}, &kgo.Record{Topic: w.topic, Key: []byte("a"), Value: []byte("second")})
	wrapped := func(c *core.EngineConfig) {
		c.DefaultJobType = "t"
		c.Retry = core.RetryPolicy{Type: core.RetryFixed, MaxAttempts: 3, BaseDelay: 300 * time.Millisecond}
	}
	var ran []string
	busy := func(_ context.Context, j *core.Job) error {
		ran = append(ran, fmt.Sprint(string(j.Payload), " ", j.Attempt)) // one at a time
		return errors.New("busy")
	}
	first := w.work(busy, wrapped)
	eventually(t, "an attempt has run", func() bool { return first.count() > 0 })
	first.stop()
	if err := <-first.ended; err != nil {
		t.Fatal(err)
	}
	first.ended <- nil
	second := w.work(busy, wrapped)
	eventually(t, "the others have run", func() bool { return first.count()+second.count() == 6 })
	want := []string{`{"value":"first"} 1`, `{"value":"first"} 2`, `{"value":"first"} 3`, `{"value":"second"} 1`, `{"value":"second"} 2`, `{"value":"second"} 3`}
	if !slices.Equal(ran, want) {
		t.Errorf("ran: %q, want %q", ran, want)
	}
}

func TestARetryThatIsHeldKeepsWhatItsEnvelopeCounts(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.pushKeyed("a1", "a2")
	s, _, _ := w.open()
	d := w.expect(s, "a1")[0]
	j, err := core.Decode(d.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Meta.Set("deferred", 7); err != nil {
		t.Fatal(err)
	}
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDefer, Next: j.Append(nil), Delay: time.Minute})
	stats, err := s.driver.Inspect(t.Context(), w.binding())
	if err != nil || *stats.Ready != 1 || *stats.Delayed != 1 || *stats.Lag != 2 {
		t.Errorf("stats are %d ready, %d delayed, lag %d, %v; want 1, 1 and 2", *stats.Ready, *stats.Delayed, *stats.Lag, err)
	}
	s = w.dueNow(s)
	d = w.expect(s, "a1")[0]
	if d.Attempt != 1 || d.Deferred != 7 || d.Crashes != 0 || string(d.Body) != job("a1") {
		t.Errorf("it came back as attempt %d, deferred %d times, crashes %d: %s", d.Attempt, d.Deferred, d.Crashes, d.Body)
	}
	j.Attempt = 4 // as the engine makes it of the delivery
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictDead, Dead: &core.DeadRecord{Job: j, Reason: core.ReasonExhausted, At: time.Now()}})
	w.done(s, w.expect(s, "a2")...)
	dead := w.server.Records(t, w.topology().Dead())
	if len(dead) != 1 || string(dead[0].Value) != string(j.Append(nil)) {
		t.Errorf("the dead letters are %v, want %s", dead, j.Append(nil))
	}
}

// dueNow is the next owner of a partition, at whose end what is held was due.
func (w *world) dueNow(s *source) *source {
	w.Helper()
	s.mu.Lock()
	held := s.jobs.parts[w.topic][0].holds
	for i := range held {
		held[i].Due = time.Now().UnixMilli()
	}
	s.mu.Unlock()
	w.close(s)
	next, _, _ := w.open()
	return next
}

func TestADeadLetterThatIsRefusedKeepsItsKeyWaiting(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	s, _, _ := w.open()
	w.server.SetTopicConfig(t, w.topology().Dead(), topics.ConfigMaxBytes, "1000")
	w.pushKeyed("a1", "a2", "b1")
	ds := w.expect(s, "a1", "b1")
	dead := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, Error: hexNoise(1500), At: time.Now()}}
	if err := w.settle(s, dead)[0]; err == nil {
		t.Fatal("a dead letter that is too large was stored")
	}
	w.done(s, ds[1])
	w.receiveNothing(s, 300*time.Millisecond)
	dead.Dead.Error = "no"
	w.mustSettle(s, dead)
	w.done(s, w.expect(s, "a2")...)
}

func TestAWindowThatIsFullOfWaitingJobsIsNotReadOn(t *testing.T) {
	t.Parallel()
	const window, n = 10, 400
	w := newStrictWorld(t, Options{Window: window})
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: w.topic, Key: []byte("a"), Value: []byte(strings.Replace(job(fmt.Sprintf("a%03d", i)), `"n":`, `"x":"`+hexNoise(4<<10)+`","n":`, 1))})
	}
	records[n-1].Key = []byte("b")
	w.produce(records...)
	s, _, _ := w.open()
	first := w.expect(s, "a000")[0]
	w.mustSettle(s, retried(t, first, 2, time.Hour))
	eventually(t, "the partition is paused", func() bool { return len(s.jobs.client.PauseFetchPartitions(nil)) > 0 })
	s.mu.Lock()
	p := s.jobs.parts[w.topic][0]
	if p.hasRoom() || p.behind != p.unfinished-1 {
		t.Errorf("%d of %d wait, and there is room: %v", p.behind, p.unfinished, p.hasRoom())
	}
	s.mu.Unlock()
	w.receiveNothing(s, 500*time.Millisecond)
	s = w.dueNow(s)
	var ran []string
	for range n {
		d := w.receive(s, 1)[0]
		j, err := core.Decode(d.Body)
		if err != nil {
			t.Fatal(err)
		}
		if d.Key == "a" {
			ran = append(ran, j.ID)
		}
		w.done(s, d)
	}
	if !slices.IsSorted(ran) {
		t.Errorf("the jobs ran in the order %v", ran)
	}
}

func TestASuspectRunsInItsPlaceAndItsChargeIsFound(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{SessionTimeout: time.Second})
	w.pushKeyed("a1", "a2", "b1")
	s, _, proxy := w.open()
	ds := w.expect(s, "a1", "b1")
	w.done(s, ds[1])
	charged := strings.Replace(job("a1"), `"meta":{}`, `"meta":{"crashes":1}`, 1)
	alone, err := s.Isolate(t.Context(), ds[0], []byte(charged))
	if err != nil || alone == nil || string(alone.Body) != charged {
		t.Fatalf("Isolate: %+v, %v", alone, err)
	}
	crash(proxy)
	s, _, _ = w.open()
	d := w.expect(s, "a1")[0]
	if d.Crashes != 1 || d.Attempt != 1 || d.Found.N != 1 {
		t.Errorf("it was found with %d crashes, attempt %d, %d times, want 1, 1 and 1", d.Crashes, d.Attempt, d.Found.N)
	}
	if d, err = s.Isolate(t.Context(), d, []byte(strings.Replace(charged, `:1}`, `:2}`, 1))); err != nil || d.Crashes != 2 {
		t.Fatalf("Isolate: %+v, %v", d, err)
	}
	w.mustSettle(s, core.Settlement{D: d, Verdict: core.VerdictRelease, Next: []byte(charged)}) // the refund
	if d = w.expect(s, "a1")[0]; d.Crashes != 1 {
		t.Errorf("after the refund it has %d crashes, want 1", d.Crashes)
	}
	w.receiveNothing(s, 200*time.Millisecond)
	w.done(s, d)
	w.done(s, w.expect(s, "a2")...)
}

// TestASuspectThatIsGivenBackKeepsItsCounts: its body in the log knows none of them.
func TestASuspectThatIsGivenBackKeepsItsCounts(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.pushKeyed("a1")
	s, _, _ := w.open()
	w.mustSettle(s, retried(t, w.expect(s, "a1")[0], 3, 0))
	w.close(s)
	s, _, _ = w.open()
	d := w.expect(s, "a1")[0]
	isolate := func(d *core.Delivery) *core.Delivery {
		t.Helper()
		charged := strings.NewReplacer(`"meta":{}`, `"meta":{"crashes":1}`, `"attempt":1`, `"attempt":3`).Replace(job("a1"))
		alone, err := s.Isolate(t.Context(), d, []byte(charged))
		if err != nil || alone.Attempt != 3 || alone.Crashes != 1 {
			t.Fatalf("Isolate: %+v, %v", alone, err)
		}
		return alone
	}
	w.mustSettle(s, core.Settlement{D: isolate(d), Verdict: core.VerdictRelease, Next: d.Body})
	d = w.expect(s, "a1")[0]
	if d.Attempt != 3 || d.Crashes != 0 {
		t.Errorf("it was given back as attempt %d with %d crashes, want 3 and 0", d.Attempt, d.Crashes)
	}
	isolate(d)
	w.close(s)
	s, _, _ = w.open()
	if d = w.expect(s, "a1")[0]; d.Attempt != 3 || d.Crashes != 0 {
		t.Errorf("after a clean end it came as attempt %d with %d crashes, want 3 and 0", d.Attempt, d.Crashes)
	}
}

func TestASuspectWithoutAnEnvelopeIsGivenBack(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.produce(&kgo.Record{Topic: w.topic, Key: []byte("a"), Value: []byte("no envelope")})
	s, _, _ := w.open()
	d := w.receive(s, 1)[0]
	alone, err := s.Isolate(t.Context(), d, []byte(strings.Replace(job("a"), `"meta":{}`, `"meta":{"crashes":1}`, 1)))
	if err != nil {
		t.Fatal(err)
	}
	w.mustSettle(s, core.Settlement{D: alone, Verdict: core.VerdictRelease, Next: d.Body})
	if d = w.receive(s, 1)[0]; d.Crashes != 0 || string(d.Body) != "no envelope" {
		t.Errorf("%s came back with %d crashes, want it as it was", d.Body, d.Crashes)
	}
}

func TestAKillerIsStoppedInItsPlaceAndItsKeyGoesOn(t *testing.T) {
	t.Parallel()
	const maxCrashes = 1
	w := newStrictWorld(t, Options{SessionTimeout: time.Second})
	w.pushKeyed("a0", "k0", "k1", "k2", "a1", "b0", "c0") // k1 kills
	struck := make(chan struct{})
	handler := func(ctx context.Context, j *core.Job) error {
		if j.ID != "k1" {
			return nil
		}
		select {
		case struck <- struct{}{}:
		case <-ctx.Done():
		}
		<-ctx.Done()
		return context.Cause(ctx)
	}
	var workers []*worker
	for range 2 + maxCrashes + 1 { // twice beside others, then alone
		k := w.work(handler, func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
		workers = append(workers, k)
		select {
		case <-struck:
		case <-time.After(patience):
			t.Fatal("the killer does not run")
		}
		crash(k.proxy)
	}
	last := w.work(handler, func(c *core.EngineConfig) { c.MaxCrashes = maxCrashes })
	eventually(t, "the killer's key goes on", func() bool { return len(last.of("k2")) > 0 })
	for _, k := range workers {
		if len(k.of("k2")) > 0 {
			t.Error("a later job of its key ran before the killer had its end")
		}
	}
	if n := len(w.server.Records(t, w.topology().Due())); n != 0 {
		t.Errorf("%d copies of the killer left its place in its key", n)
	}
	dead := w.server.Records(t, w.topology().Dead())
	if len(dead) != 1 {
		t.Fatalf("%d dead letters, want the killer alone", len(dead))
	}
	if reason, _ := message.Header(dead[0], message.HeaderReason); reason != core.ReasonCrashed || !strings.Contains(string(dead[0].Value), `"crashes":2`) {
		t.Errorf("it is dead as %s: %s", reason, dead[0].Value)
	}
}

func TestInStrictOrderByPartitionAllOfItWaits(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.order = core.OrderingPartition
	w.pushKeyed("a1", "b1", "c1")
	s, _, _ := w.open()
	a1 := w.expect(s, "a1")[0]
	w.receiveNothing(s, 200*time.Millisecond)
	w.mustSettle(s, retried(t, a1, 2, 500*time.Millisecond))
	for _, name := range []string{"a1", "b1", "c1"} {
		w.done(s, w.expect(s, name)...)
	}
}

func TestJobsWithoutAKeyAreRetriedInRelaxedOrder(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	keyed := strings.Replace(job("b"), `"meta":{}`, `"meta":{"partitionKey":"k"}`, 1)
	w.push(0, job("a"), keyed, job("c"))
	s, _, _ := w.open()
	ds := w.expect(s, "a", "b", "c")
	w.mustSettle(s, retried(t, ds[0], 2, time.Hour), retried(t, ds[1], 2, time.Hour))
	w.done(s, ds[2])
	got, meta := w.committed(w.topic, 0)
	if got.Base != 1 || len(meta.Holds) != 1 || meta.Holds[0].Offset != 1 {
		t.Errorf("committed is %+v with holds %v, want the second record held alone", got, meta.Holds)
	}
}

func TestARunIsHandedOutAfterACommitThatSaysSo(t *testing.T) {
	t.Parallel()
	w := newStrictWorld(t, Options{})
	w.pushKeyed("a1", "a2", "b1")
	s, _, proxy := w.open()
	eventually(t, "all is read", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		p := s.jobs.parts[w.topic][0]
		return p != nil && p.next == 3
	})
	proxy.Stall(testproxy.ToServer)
	w.receiveNothing(s, 300*time.Millisecond)
	proxy.Resume(testproxy.ToServer)
	ds := w.expect(s, "a1", "b1")
	_, meta := w.committed(w.topic, 0)
	if want := []offsets.CrashRecord{{Offset: 0, InFlight: true}, {Offset: 2, InFlight: true}}; !slices.Equal(meta.Records, want) || meta.Mark > 0 {
		t.Errorf("the commit says %+v and mark %d, want %+v", meta.Records, meta.Mark, want)
	}
	w.mustSettle(s, retried(t, ds[0], 2, 0))
	w.expect(s, "a1")
	if _, meta = w.committed(w.topic, 0); len(meta.Holds) != 1 || meta.Holds[0].Attempt != 2 || !meta.Records[0].InFlight {
		t.Errorf("before the second run the commit says %+v, %+v", meta.Holds, meta.Records)
	}
}

func TestStrictOrderNeedsAnOrderAndSaysWhatIsOutsideOfIt(t *testing.T) {
	t.Parallel()
	d, err := New("kafka://127.0.0.1:1", Options{RetryOrder: RetryStrict})
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range []core.Ordering{core.OrderingNone, core.OrderingKey, core.OrderingPartition} {
		b := core.Binding{Process: "p", Queue: "orders", Ordering: order}
		can, err := d.CapabilitiesOf(b)
		if !strings.Contains(can.Notes[0], "waits for it") {
			t.Errorf("people are told: %s", can.Notes[0])
		}
		setup, refused := errors.AsType[*core.SetupError](err)
		if refused != (order == core.OrderingNone) || refused && !strings.Contains(setup.Error(), "set ordering to key or partition") {
			t.Errorf("ordering %s: %v", order, err)
		}
	}
}

// TestADueStoreThatWasFullAtACrashGoesOn: as many as a commit has room for were out.
func TestADueStoreThatWasFullAtACrashGoesOn(t *testing.T) {
	t.Parallel()
	s := &source{}
	p := newPartition(&member{source: s, hungry: make(chan struct{}, 1), nudged: make(chan struct{}, 1)}, "orders", 0)
	p.kind = kindDue
	for o := range int64(offsets.MaxCrashRecords) {
		p.found.Records = append(p.found.Records, offsets.CrashRecord{Offset: o, N: 1})
		p.ready = append(p.ready, &entry{part: p, record: &kgo.Record{Offset: o}, found: 1})
	}
	if e := s.offerLocked(p, true); e != nil || len(p.asked) != int(p.handful()) {
		t.Errorf("a commit is asked for %d records, want a handful of those that were found: %d", len(p.asked), p.handful())
	}
}

// TestTheLowestJobRunsBesideAsManyAsACommitNames: the others wait for it.
func TestTheLowestJobRunsBesideAsManyAsACommitNames(t *testing.T) {
	t.Parallel()
	s := &source{}
	p := newPartition(&member{source: s, hungry: make(chan struct{}, 1), nudged: make(chan struct{}, 1)}, "orders", 0)
	p.strict, p.cut = true, true // nothing but the lowest has room
	p.holds = offsets.Holds{{Offset: 0, Attempt: 2}}
	lowest := &entry{part: p, record: &kgo.Record{Offset: 0}, hold: &p.holds[0]}
	p.ready = []*entry{lowest}
	for o := range int64(offsets.MaxCrashRecords) {
		e := &entry{part: p, record: &kgo.Record{Offset: o + 1}}
		p.ready = append(p.ready, e)
		if p.found.HasRoom(e.record.Offset, false) {
			p.found.SetInFlight(e.record.Offset, true)
			e.noted, e.allowed = true, true
		}
	}
	if e := s.offerLocked(p, true); e != nil || !slices.Equal(p.asked, []*entry{lowest}) {
		t.Errorf("%v is handed out and a commit asked for %d, want it asked for the lowest one", e, len(p.asked))
	}
}
