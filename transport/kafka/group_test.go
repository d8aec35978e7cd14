package kafka

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/offsets"
)

func TestWhatIsFinishedAboveAStuckRecordIsCommittedHeldByNobodyAndSkipped(t *testing.T) {
	t.Parallel()
	const n = 3000
	w := newWorld(t, 1, Options{SessionTimeout: kitSession})
	w.push(0, jobs(n)...)
	s, _, proxy := w.open()
	stuck := w.receive(s, 1)[0]
	for left := n - 1; left > 0; {
		ds := w.receive(s, min(left, 300))
		w.done(s, ds...)
		left -= len(ds)
	}
	got, _ := w.committed(w.topic, 0)
	if want := (offsets.Progress{Base: 0, Runs: []offsets.Range{{From: 1, To: n}}}); got.Base != want.Base || !slices.Equal(got.Runs, want.Runs) {
		t.Errorf("committed is %+v, want %+v", got, want)
	}
	s.mu.Lock()
	if p := s.jobs.parts[w.topic][0]; p.unfinished != 1 || len(p.progress.Runs) != 1 {
		t.Errorf("%d unfinished entries and %d runs are held, want 1 and 1", p.unfinished, len(p.progress.Runs))
	}
	s.mu.Unlock()
	crash(proxy)
	next, _, _ := w.open()
	again := w.receive(next, 1)[0]
	if again.Ref != stuck.Ref || again.Found.N != 1 {
		t.Errorf("after the crash %s came, found %d times, want %s once", again.Ref, again.Found.N, stuck.Ref)
	}
	w.receiveNothing(next, 300*time.Millisecond)
	w.done(next, again)
	if got, _ := w.committed(w.topic, 0); got.Base != n || len(got.Runs) != 0 {
		t.Errorf("committed is %+v, want %d", got, n)
	}
}

func TestAFullWindowHoldsWhatOneFetchBroughtAndGoesOn(t *testing.T) {
	t.Parallel()
	const n, size = 1500, 4 << 10
	w := newWorld(t, 1, Options{Window: 10})
	bodies := make([]string, n)
	for i := range bodies {
		bodies[i] = noise(size)
	}
	w.push(0, bodies...)
	s, _, _ := w.open()
	held := w.receive(s, 10)
	eventually(t, "the partition is paused", func() bool { return len(s.jobs.client.PauseFetchPartitions(nil)) > 0 })
	s.mu.Lock()
	if got, most := s.jobs.parts[w.topic][0].unfinished, 10+2*fetchPartitionBytes/size; got > most {
		t.Errorf("%d records are held, want at most %d", got, most)
	}
	s.mu.Unlock()
	w.done(s, held...)
	for left := n - len(held); left > 0; {
		ds, err := s.Receive(t.Context(), 64)
		if err != nil {
			t.Fatal(err)
		}
		w.done(s, ds...)
		left -= len(ds)
	}
	if got, _ := w.committed(w.topic, 0); got.Base != n {
		t.Errorf("committed is %+v, want %d", got, n)
	}
}

func TestACleanEndChargesNobodyAndACrashOnlyWhatMayHaveBeenOut(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{SessionTimeout: kitSession})
	w.push(0, jobs(1000)...)
	s, _, _ := w.open()
	w.receive(s, 3)
	w.close(s)
	s, heard, proxy := w.open()
	for _, d := range w.receive(s, 3) {
		if d.Found.N != 0 {
			t.Errorf("%s was found %d times after a clean end", d.Ref, d.Found.N)
		}
	}
	if heard.found != 0 {
		t.Errorf("%d jobs were told of after a clean end", heard.found)
	}
	crash(proxy)
	s, heard, _ = w.open()
	var ds []*core.Delivery
	for len(ds) < 1000 {
		some, err := s.Receive(t.Context(), 64)
		if err != nil {
			t.Fatal(err)
		}
		w.done(s, some...)
		ds = append(ds, some...)
	}
	for i, d := range ds {
		switch far := i >= 100; { // far beyond the mark
		case i < 3 && d.Found.N != 1:
			t.Errorf("%s, in flight at the crash, was found %d times, want once", d.Ref, d.Found.N)
		case far && d.Found.N != 0:
			t.Fatalf("%s, far from being in flight, was found %d times", d.Ref, d.Found.N)
		}
	}
	found := 0
	for _, d := range ds {
		found += min(d.Found.N, 1)
	}
	if heard.found != found {
		t.Errorf("%d jobs were told of as found, want %d", heard.found, found)
	}
}

func TestOfWhatWasFoundOnceLittleIsOutAtOnceSoThatFewBecomeSuspects(t *testing.T) {
	t.Parallel()
	const n = 120
	w := newWorld(t, 1, Options{SessionTimeout: kitSession})
	w.push(0, jobs(n)...)
	s, _, proxy := w.open()
	atOnce := s.mostFound()
	w.receive(s, n/2)
	crash(proxy)
	s, _, proxy = w.open()
	quick := w.receive(s, 1)[0].Native.(*entry).part
	s.mu.Lock()
	quick.block = mostBlock // as after many quick jobs: commits would allow everything
	s.mu.Unlock()
	w.receive(s, atOnce-1)
	w.receiveNothing(s, 300*time.Millisecond)
	crash(proxy)
	s, _, _ = w.open()
	first := w.receive(s, 1)
	s.mu.Lock()
	suspects := int64(0)
	for _, c := range first[0].Native.(*entry).part.found.Ranges {
		if c.N >= suspectAfter {
			suspects += c.To - c.From
		}
	}
	s.mu.Unlock()
	if least, most := int64(atOnce), int64(2*atOnce); suspects < least || suspects > most {
		t.Errorf("%d jobs run alone after two crashes, want those %d that were out, and at most %d", suspects, least, most)
	}
	w.done(s, first...)
	for range n - 1 { // the rest comes as some of it ends
		w.done(s, w.receive(s, 1)...)
	}
}

func TestAChargedJobIsFoundOnlyIfItRan(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{SessionTimeout: kitSession})
	w.push(0, job("suspect"), job("other"))
	s, _, proxy := w.open()
	ds := w.receive(s, 2)
	if alone, err := s.Isolate(t.Context(), ds[0], []byte(job("charged"))); alone != nil || err != nil {
		t.Fatalf("Isolate: %v, %v", alone, err)
	}
	w.receiveNothing(s, 300*time.Millisecond) // while the other job is in flight
	w.done(s, ds[1])
	w.receive(s, 1) // and does not run it
	crash(proxy)
	for found := range 3 {
		s, _, proxy = w.open()
		charged := w.receive(s, 1)[0]
		if !charged.Charged || charged.Found.N != found {
			t.Fatalf("charged %v, found %d times, want %d: it did not run before", charged.Charged, charged.Found.N, found)
		}
		if r := charged.Native.(*entry).record; message.Due(r).Sub(r.Timestamp) < crashPause/2 {
			t.Fatal("it could run, and kill its worker, before a commit says that it has moved")
		}
		if err := s.MarkAlone(t.Context(), charged); err != nil {
			t.Fatal(err)
		}
		if found < 2 {
			crash(proxy)
		}
	}
	w.close(s) // a clean end is free
	s, _, _ = w.open()
	charged := w.receive(s, 1)[0]
	if charged.Found.N != 2 {
		t.Errorf("found %d times after a clean end, want 2", charged.Found.N)
	}
	w.done(s, charged)
}

// TestNothingMoreIsHandedOutWhileCommitsFail: the broker may be away for longer than the
// membership lasts, and then all that was done meanwhile runs again.
func TestNothingMoreIsHandedOutWhileCommitsFail(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(8)...)
	s, _, _ := w.open()
	p := w.receive(s, 1)[0].Native.(*entry).part
	m := p.member
	m.commits.Lock() // no other one comes meanwhile
	s.mu.Lock()
	failed := m.snapshots([]*partition{p}, false)
	s.mu.Unlock()
	_ = m.book(failed, map[*partition]error{p: errors.New("nobody answers")})
	w.receiveNothing(s, 100*time.Millisecond)
	m.commits.Unlock()
	w.receive(s, 7)
}

func TestOnlyCommittedRecordsRunAndMarkersLeaveNoLag(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	tx := w.server.Client(t, kgo.TransactionalID(w.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		id := "aborted"
		if commit == kgo.TryCommit {
			id = "committed"
		}
		if err := tx.ProduceSync(t.Context(), &kgo.Record{Topic: w.topic, Value: []byte(job(id))}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := tx.EndTransaction(t.Context(), commit); err != nil {
			t.Fatal(err)
		}
	}
	s, _, _ := w.open()
	got := w.receive(s, 1)
	if string(got[0].Body) != job("committed") {
		t.Errorf("%s came", got[0].Body)
	}
	w.done(s, got...)
	w.receiveNothing(s, 200*time.Millisecond)
	eventually(t, "nothing of the log is left, markers included", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 6
	})
}

func TestRecordsThatRetentionHasDeletedAreToldOf(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(10)...)
	s, _, _ := w.open()
	w.done(s, w.receive(s, 2)...)
	w.close(s)
	w.deleteBelow(5)
	s, _, _ = w.open()
	if first := w.receive(s, 1)[0]; first.Ref != w.topic+"/0/5" {
		t.Errorf("%s came first, want offset 5", first.Ref)
	}
	if !w.log.has("level=ERROR", "partition=0", "deleted 3 records") {
		t.Errorf("no error tells of the deleted records: %s", &w.log.text)
	}
}

// noise is a body that does not shrink when it is compressed.
func noise(n int) string {
	b := make([]byte, n)
	rand.Read(b)
	return string(b)
}

func (w *world) deleteBelow(offset int64) {
	w.Helper()
	at := kadm.Offsets{}
	at.AddOffset(w.topic, 0, offset, -1)
	if _, err := w.admin.DeleteRecords(w.Context(), at); err != nil {
		w.Fatal(err)
	}
}

func TestRecordsThatAreDeletedWhileTheGroupLagsAreToldOf(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Window: 1})
	for range 40 {
		w.push(0, noise(64<<10))
	}
	s, n, _ := w.open()
	held := w.receive(s, 1)
	eventually(t, "the partition is paused", func() bool { return len(s.jobs.client.PauseFetchPartitions(nil)) > 0 })
	w.deleteBelow(38)
	for len(held) > 0 {
		w.mustSettleOrStale(s, held...)
		if held = w.receive(s, 1); held[0].Ref == w.topic+"/0/38" {
			break
		}
	}
	if !w.log.has("level=ERROR", "kafka.offset", "partition=0") {
		t.Errorf("no error tells of the deleted records: %s", &w.log.text)
	}
	w.mustSettleOrStale(s, held...)
	w.done(s, w.receive(s, 1)...)
	eventually(t, "the source is ready", func() bool { return n.now().Ready })
}

func (w *world) mustSettleOrStale(s *source, ds ...*core.Delivery) {
	w.Helper()
	for _, err := range w.settle(s, finished(ds...)...) {
		if err != nil && !errors.Is(err, core.ErrStale) {
			w.Fatal(err)
		}
	}
}

func TestATopicThatWasMadeAgainIsReadFromItsBeginning(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	w.push(0, jobs(5)...)
	s, _, _ := w.open()
	w.done(s, w.receive(s, 5)...)
	w.close(s)
	old, _ := w.server.Committed(t, w.topology().Group).Lookup(w.topic, 0)
	if _, err := w.admin.DeleteTopic(t.Context(), w.topic); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the topic is gone", func() bool {
		existing, err := w.admin.ListTopics(t.Context(), w.topic)
		return err == nil && existing[w.topic].Err != nil
	})
	w.raw.PurgeTopicsFromClient(w.topic)
	w.server.AddTopic(t, w.topic, 1)
	eventually(t, "records can be produced", func() bool {
		return w.raw.ProduceSync(t.Context(), &kgo.Record{Topic: w.topic, Value: []byte(job("new"))}).FirstErr() == nil
	})
	for range 6 {
		w.push(0, job("new"))
	}
	at := kadm.Offsets{} // as one that came late, or a tool, leaves it
	at.Add(kadm.Offset{Topic: w.topic, Partition: 0, At: old.At, LeaderEpoch: -1, Metadata: old.Metadata})
	if err := w.admin.CommitAllOffsets(t.Context(), w.topology().Group, at); err != nil {
		t.Fatal(err)
	}
	s, _, _ = w.open()
	if first := w.receive(s, 1)[0]; first.Ref != w.topic+"/0/0" {
		t.Errorf("%s came first, want offset 0", first.Ref)
	}
	if !w.log.has("level=ERROR", "made again") {
		t.Errorf("no error tells of it: %s", &w.log.text)
	}
}

func TestLatestIsForAGroupWithoutACommit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{Start: StartLatest})
	w.push(0, job("before"))
	s, _, _ := w.open()
	eventually(t, "where the group begins is committed", func() bool {
		got, _ := w.committed(w.topic, 0)
		return got.Base == 1
	})
	w.close(s)
	w.push(0, job("while nobody is there"))
	s, _, _ = w.open()
	got := w.receive(s, 1)[0]
	if string(got.Body) != job("while nobody is there") {
		t.Errorf("%s came", got.Body)
	}
	w.done(s, got)
}

func TestAStaticMemberHasItsPartitionsAgainWithoutARebalance(t *testing.T) {
	t.Parallel()
	for _, protocol := range []Protocol{ProtocolClassic, ProtocolNext} {
		t.Run(string(protocol), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 2, Options{StaticID: "first", Protocol: protocol})
			if protocol == ProtocolNext {
				quickGroup(t, w.raw, w.options.Group)
			}
			s, _, proxy := w.open()
			other := *w
			other.options.StaticID = "second"
			o, n, _ := other.open()
			eventually(t, "each owns a partition", func() bool { return len(owns(s)) == 1 && len(owns(o)) == 1 })
			mine, given := owns(s), len(n.given())
			w.push(mine[0], jobs(3)...)
			held := w.receive(s, 3)
			w.done(s, held[1])
			again := func(how string, found int) {
				t.Helper()
				s, _, proxy = w.open()
				ds := w.receive(s, 2)
				if !slices.Equal(owns(s), mine) || ds[0].Ref != held[0].Ref || ds[1].Ref != held[2].Ref || ds[0].Found.N != found {
					t.Errorf("after %s the member owns %v and gets %s and %s, found %d times; want %v, %s, %s, %d",
						how, owns(s), ds[0].Ref, ds[1].Ref, ds[0].Found.N, mine, held[0].Ref, held[2].Ref, found)
				}
				if len(n.given()) != given {
					t.Errorf("after %s the other member had to give up %v", how, n.given()[given:])
				}
			}
			w.close(s)
			again("a restart", 0)
			if protocol == ProtocolClassic {
				crash(proxy)
				again("a crash", 1)
			}
		})
	}
}

func TestAStaticMemberOfProtocolNextThatWasKilledIsBackWhenItsSessionIsOver(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{StaticID: "only", Protocol: ProtocolNext, SessionTimeout: kitSession})
	quickGroup(t, w.raw, w.options.Group)
	w.push(0, jobs(2)...)
	s, _, proxy := w.open()
	w.receive(s, 1)
	crash(proxy)
	s, _, _ = w.open()
	ds := w.receive(s, 2)
	if ds[0].Found.N != 1 {
		t.Errorf("what was in flight was found %d times, want once", ds[0].Found.N)
	}
	w.done(s, ds...)
}

// owns are the partitions of jobs that a source owns.
func owns(s *source) []int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.jobs.parts[s.topology.Topic]))
}
