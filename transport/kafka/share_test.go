package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka/internal/message"
	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// newShared makes a topic of one partition for a share group whose locks last for lock.
func newShared(t *testing.T, lock string, o Options) *world {
	t.Helper()
	o.Mode, o.SessionTimeout = ModeShare, kitSession
	w := newWorld(t, 1, o)
	setGroup(t, w.raw, w.options.Group, "share.record.lock.duration.ms", lock)
	return w
}

// unfinished are the offsets of the topic that the group has not finished.
func (w *world) unfinished() (offsets []int64) {
	w.Helper()
	shared := w.server.Shared(w, w.options.Group, w.topic)
	for _, r := range w.server.Records(w, w.topic) {
		if !shared.Has(r) {
			offsets = append(offsets, r.Offset)
		}
	}
	return offsets
}

func TestARecordOfAShareGroupLeavesItByItsOwnAnswerAlone(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	const n = 20 // several fetches
	w.push(0, jobs(n)...)
	s, _ := w.openSource(&ear{})
	ds := w.receive(s, n)
	w.done(s, ds[1:]...)
	w.receiveNothing(s, 300*time.Millisecond)
	if left := w.unfinished(); !slices.Equal(left, []int64{0}) {
		t.Errorf("the group has not finished %v, want the first alone", left)
	}
	w.done(s, ds[0])
	if left := w.unfinished(); len(left) > 0 {
		t.Errorf("the group has not finished %v", left)
	}
}

func TestALockIsKeptForAsLongAsAJobRuns(t *testing.T) {
	t.Parallel()
	w := newShared(t, "4000", Options{})
	w.push(0, jobs(2)...)
	s, _ := w.openSource(&ear{})
	ds := w.receive(s, 2)
	other, _ := w.openSource(&ear{})
	w.receiveNothing(other, 6*time.Second)
	w.done(s, ds...)
	if left := w.unfinished(); len(left) > 0 {
		t.Errorf("the group has not finished %v", left)
	}
}

func TestACleanEndOfAShareMemberChargesNobodyAndACrashWhatItHeld(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	const n = 4 // all found ones are out at once, for there are 8 slots
	w.push(0, jobs(n)...)
	s, _ := w.openSource(&ear{})
	w.receive(s, 3)
	w.close(s) // what goes to the due store here is charged by its own account there
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("closed again: %v", err)
	}
	w.push(0, jobs(n)...)
	s, proxy := w.openSource(&ear{})
	for _, d := range w.receive(s, 2*n) {
		if d.Found.N != 0 {
			t.Errorf("%s was found %d times after a clean end", d.Ref, d.Found.N)
		}
	}
	crash(proxy)
	s, _ = w.openSource(&ear{})
	ds := w.receive(s, 2*n)
	for _, d := range ds {
		if d.Found.N != 1 {
			t.Errorf("%s, in flight at the crash, was found %d times, want once", d.Ref, d.Found.N)
		}
		if !strings.HasPrefix(d.Ref, w.topology().Due()+"/") {
			t.Errorf("%s came a second time from the share group, which would drop it in the end", d.Ref)
			continue
		}
		if r := d.Native.(*entry).record; message.Redeliveries(r) > 0 && message.Due(r).Sub(r.Timestamp) < crashPause/2 {
			t.Errorf("%s could run, and kill its worker, before the share group has heard that it moved", d.Ref)
		}
	}
	w.done(s, ds...)
}

func TestAJobWithoutAnIDKeepsTheOneThatItWasGivenWhereverAShareMemberLeavesIt(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, `{"jobType":"t"}`)
	s, _ := w.openSource(&ear{})
	first := w.receive(s, 1)[0]
	w.close(s) // which moves it to the due store as it is
	s, _ = w.openSource(&ear{})
	again := w.receive(s, 1)[0]
	if got, want := again.Native.(core.Identifier).JobID(), message.ID(w.topic+"/0/0"); got != want || first.ID != want {
		t.Errorf("the job is %s at first and %s then, want %s", first.ID, got, want)
	}
	w.done(s, again)
}

func TestAClaimThatIsLostIsCancelledAndItsResultStale(t *testing.T) {
	t.Parallel()
	w := newShared(t, "60000", Options{})
	w.push(0, jobs(2)...)
	s, proxy := w.openSource(&ear{})
	ds := w.receive(s, 2)
	proxy.Cut() // the broker takes back what a connection held
	for _, d := range ds {
		select {
		case <-d.Lost:
		case <-time.After(15 * time.Second): // long before its lock would be renewed
			t.Fatalf("%s is lost and nobody says so", d.Ref)
		}
	}
	for _, err := range w.settle(s, finished(ds...)...) {
		if !errors.Is(err, core.ErrStale) {
			t.Errorf("settled by a stale result: %v", err)
		}
	}
	w.done(s, w.receive(s, 2)...)
}

func TestAnAnswerThatTheBrokerDidNotTakeIsStale(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, jobs(1)...)
	s, proxy := w.openSource(&ear{})
	d := w.receive(s, 1)[0]
	s.(*shareSource).group.mu.Lock() // nobody asks for the locks meanwhile
	proxy.Cut()
	answer := make(chan error, 1)
	go s.Settle(finished(d), func(_ int, err error) { answer <- err })
	s.(*shareSource).group.mu.Unlock()
	if err := <-answer; !errors.Is(err, core.ErrStale) {
		t.Errorf("the answer is %v, want ErrStale", err)
	}
	if again := w.receive(s, 1)[0]; again.Found.N == 0 {
		t.Errorf("%s was given back, and counts as new", again.Ref)
	}
}

func TestAJobOfAShareGroupWhoseDeadLetterCannotBeStoredStaysWithIt(t *testing.T) {
	t.Parallel()
	w := newShared(t, "4000", Options{})
	w.push(0, jobs(2)...)
	s, _ := w.openSource(&ear{})
	ds := w.receive(s, 2)
	dead := w.topology().Dead()
	w.deleteTopic(dead)
	item := core.Settlement{D: ds[0], Verdict: core.VerdictDead, Dead: &core.DeadRecord{Reason: core.ReasonFailed, At: time.Now()}}
	if err := w.settle(s, item)[0]; err == nil {
		t.Fatal("a dead letter was stored in a topic that is not there")
	}
	w.done(s, ds[1])
	if left := w.unfinished(); !slices.Equal(left, []int64{0}) {
		t.Errorf("the group has not finished %v, want the job without its dead letter alone", left)
	}
	w.server.AddTopic(t, dead, 1)
	eventually(t, "the dead letter is stored", func() bool { return w.settle(s, item)[0] == nil })
	if left, n := w.unfinished(), len(w.server.Records(t, dead)); len(left) > 0 || n != 1 {
		t.Errorf("the group has not finished %v, and there are %d dead letters, want 1", left, n)
	}
}

func TestAShareMemberEndsAlthoughNoBrokerAnswers(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, job("a"))
	s, proxy := w.openSource(&ear{})
	w.receive(s, 1)
	proxy.Stall(testproxy.ToClient)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	started := time.Now()
	if err := s.Close(ctx); err == nil {
		t.Error("a close that gives nothing back says that all is well")
	}
	if took := time.Since(started); took > 10*time.Second {
		t.Errorf("Close took %s", took)
	}
}

func TestAShareGroupReadsWhatIsCommittedFromWhereStartSays(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{Start: StartLatest})
	w.push(0, job("before"))
	s, _ := w.openSource(&ear{})
	w.receiveNothing(s, 300*time.Millisecond)
	tx := w.server.Client(t, kgo.TransactionalID(w.topic), kgo.DefaultProduceTopic(w.topic))
	for _, id := range []string{"aborted", "committed"} {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := tx.ProduceSync(t.Context(), kgo.SliceRecord([]byte(job(id)))).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := tx.EndTransaction(t.Context(), id == "committed"); err != nil {
			t.Fatal(err)
		}
	}
	ds := w.receive(s, 1)
	if string(ds[0].Body) != job("committed") {
		t.Errorf("%s came, want what was committed", ds[0].Body)
	}
	w.done(s, ds...)
	w.receiveNothing(s, 300*time.Millisecond)
}

func TestAStartInShareModeSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{RebalanceTimeout: time.Second, SessionTimeout: kitSession})
	refused := func(o Options, words ...string) {
		t.Helper()
		w.options = o
		d, _ := openDriver(t, w.server, o)
		_, err := d.OpenSource(t.Context(), w.binding(), &ear{})
		for _, word := range words {
			if !core.IsSetup(err) || strings.Count(err.Error(), word) != 1 {
				t.Errorf("%v, want a *core.SetupError with %q, once", err, word)
			}
		}
	}
	group := w.options
	s, _, _ := w.open()
	w.close(s)
	share := group
	share.Mode = ModeShare
	refused(share, "no share group can have its name", "set another kafka.group")
	share.Group += "-shared"
	w.options = share
	other, _ := w.openSource(&ear{})
	w.close(other)
	for _, words := range [][]string{{"kafka.experimental", "mode=share"}, {"kafka.share", "share.delivery.count.limit"}} {
		if !w.log.has(words...) {
			t.Errorf("no line of the log has %q", words)
		}
	}
	setGroup(t, w.raw, share.Group, groupIsolation, "read_uncommitted")
	share.Declare = DeclarePassive
	refused(share, "share.isolation.level read_uncommitted: set it to read_committed", "kafka.declare: auto")
	setGroup(t, w.raw, share.Group, groupIsolation, "read_committed")
	setGroup(t, w.raw, share.Group, groupOffsetReset, "latest")
	eventually(t, "the start offsets are deleted", func() bool {
		_, err := w.admin.DeleteShareGroupOffsets(t.Context(), share.Group, w.topic)
		return err == nil
	})
	share.Start = StartLatest
	refused(share, "share group "+share.Group+" has no offset for partitions [0]", "--reset-offsets --to-latest", "kafka.declare: auto")
	group.Group = share.Group
	refused(group, "group "+group.Group+" is a share group", "set another kafka.group", "kafka.mode: share")
	w.deleteTopic(w.topic)
	share.Declare = DeclareNone
	refused(share, "topic "+w.topic+" does not exist: create it", "kafka.declare: auto")
}

func TestStatsTellWhatAShareGroupHasNotFinished(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	const n = 10
	w.push(0, jobs(n)...)
	s, _ := w.openSource(&ear{})
	ds := w.receive(s, 4)
	w.done(s, ds[1:]...)
	d := s.(*shareSource).group.driver
	var stats core.QueueStats
	eventually(t, "stats tell 6 ready, 1 in flight and a lag of 7", func() bool {
		var err error
		if stats, err = d.Inspect(t.Context(), w.binding()); err != nil {
			t.Fatal(err)
		}
		return stats.Ready != nil && *stats.Ready == 6 && *stats.InFlight == 1 && *stats.Lag == 7
	})
	drivertest.MustSettle(t, s, core.VerdictDone, ds[0])
}

func TestAShareMemberHasFewRecordsMoreThanSlots(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, jobs(60)...) // one batch
	s, _ := w.openSource(&ear{})
	slots := w.binding().Concurrency
	ds := w.receive(s, slots)
	for range 30 {
		w.done(s, ds[0])
		more, err := s.Receive(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		ds = append(ds[1:], more...)
		if held, most := s.(*shareSource).holds(), slots+slots/4-1; held > most {
			t.Fatalf("%d records are locked for %d slots, want %d at most", held, slots, most)
		}
	}
	if !s.Capabilities().NoPrefetch {
		t.Error("the engine may ask for more than it has slots")
	}
}

func TestWhatAShareGroupHasGivenOutOftenCountsAsFoundOnce(t *testing.T) {
	t.Parallel()
	s := &shareSource{group: &source{topology: topology{Set: topics.Set{Topic: "orders", Group: "g"}}}}
	if n := message.Redeliveries(s.movedOf(&claim{record: record("orders", nil), found: 3})); n != 1 {
		t.Errorf("it was found %d times, want 1: it ran once at most", n)
	}
}

func TestClaimsAreLostWhenTheirLocksAreOverAndNoBrokerAnswers(t *testing.T) {
	t.Parallel()
	w := newShared(t, "4000", Options{})
	const n = 6
	w.push(0, jobs(n)...)
	s, proxy := w.openSource(&ear{})
	ds := w.receive(s, n)
	proxy.Stall(testproxy.ToServer)
	over := time.After(8 * time.Second) // one lock and some time to see it
	for _, d := range ds {
		select {
		case <-d.Lost:
		case <-over:
			t.Fatalf("%s is not lost, and its lock is over", d.Ref)
		}
	}
	proxy.Resume(testproxy.ToServer)
	w.done(s, w.receive(s, n)...)
}

func TestAShareGroupReadsATopicThatWasMadeAgain(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	w.push(0, job("old"))
	s, _ := w.openSource(&ear{})
	w.done(s, w.receive(s, 1)...)
	w.deleteTopic(w.topic)
	w.server.AddTopic(t, w.topic, 1)
	w.pushAnew(0, job("new"))
	w.done(s, w.receive(s, 1)...)
}

func TestACrashOfAShareMemberChargesNoMoreJobsThanItHadSlotsFor(t *testing.T) {
	t.Parallel()
	w := newShared(t, "30000", Options{})
	const quick, n = 40, 120
	w.push(0, jobs(n)...) // one batch
	slots := w.binding().Concurrency
	slow := make(chan struct{}, slots)
	k := w.work(func(ctx context.Context, j *core.Job) error {
		if j.ID >= fmt.Sprintf("j%05d", quick) {
			slow <- struct{}{}
			<-ctx.Done()
		}
		return nil
	})
	for range slots { // the engine has learnt from quick jobs
		<-slow
	}
	eventually(t, "the quick jobs are done", func() bool { return len(w.unfinished()) == n-quick })
	crash(k.proxy)
	s, _ := w.openSource(&ear{})
	found := 0
	for _, d := range w.receive(s, n-quick) {
		if d.Found.N > 0 {
			found++
		}
	}
	if most := slots + slots/4 - 1; found < slots || found > most {
		t.Errorf("%d jobs count as found, want %d to %d", found, slots, most)
	}
}
