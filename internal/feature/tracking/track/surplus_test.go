package track

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/recordstore/redisstore"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/tracking"
)

// onRealStores passes a function that returns the bytes of the store's records.
func onRealStores(t *testing.T, test func(t *testing.T, store tracking.Store, bytes func() int64)) {
	t.Parallel()
	t.Run("redis", func(t *testing.T) {
		client := connect(t, testredis.Start(t).URL())
		test(t, redisstore.New(client, ""), func() int64 { return bytesInRedis(t, client) })
	})
	t.Run("postgres", func(t *testing.T) {
		db := newDatabase(t, testsql.Start(t, testsql.Postgres, "-c", "fsync=off"))
		test(t, tracking.NewPostgresStore(db), func() int64 {
			bytes, err := strconv.ParseInt(db.column(t, "SELECT sum(octet_length(r::text))::text FROM {schema}.consumer_tracking_records r")[0], 10, 64)
			testenv.Must(t, err)
			return bytes
		})
	})
}

// finishMany records jobs of the process p, and returns their ids.
func (f *fixture) finishMany(n int, outcome core.Outcome, payloadBytes int) (ids []string) {
	var updates []*update
	for range n {
		job := f.newPublish(rand.Text())
		job.Payload = []byte(strconv.Quote(strings.Repeat("x", payloadBytes)))
		updates = append(updates, f.runUpdate("p", job, outcome))
		ids = append(ids, job.ID)
	}
	for batch := range slices.Chunk(updates, 50) {
		testenv.Must(f.t, f.buffer.write(f.ctx, batch))
	}
	return ids
}

func (f *fixture) countOf(state tracking.State) int64 {
	counts, err := f.store.counts(f.ctx, "p", "")
	testenv.Must(f.t, err)
	return counts[state]
}

// expireSurplusAfter makes a whole pass.
func (f *fixture) expireSurplusAfter(d time.Duration) {
	now := time.Now().Add(d)
	for range 30 {
		f.expireSurplus(f.ctx, now, now)
	}
}

func TestMaxCompleteBoundsTheBytesOfAStore(t *testing.T) {
	onRealStores(t, func(t *testing.T, store tracking.Store, bytes func() int64) {
		f := withoutLoops(t, store, tracking.Options{MaxComplete: 200})
		dead := f.finishMany(1, core.OutcomeDead, 100)
		f.ran("other", f.newPublish("neighbour"), core.OutcomeSuccess)
		f.finishMany(200, core.OutcomeSuccess, 100)
		atTheLimit := bytes()
		ids := f.finishMany(1000, core.OutcomeSuccess, 100)
		f.expireSurplusAfter(time.Hour)
		equal(t, "records beside a publisher", f.countOf(tracking.StateComplete), 1200)
		unbounded := bytes()

		f.hostProcess()
		f.expireSurplusAfter(time.Hour)
		equal(t, "records beside a worker", f.countOf(tracking.StateComplete), 200)
		f.wantGone(ids[799])
		f.wantState(ids[800], tracking.StateComplete)
		f.wantState(dead[0], tracking.StateDead)
		f.wantState("neighbour", tracking.StateComplete)
		t.Logf("%d bytes at the limit, %d above it, and %d afterwards", atTheLimit, unbounded, bytes())
		if bytes() > 2*atTheLimit {
			t.Error("the bytes were not freed")
		}
	})
}

// overtakenBackend calls overtake before it returns the counts of one call.
type overtakenBackend struct {
	recordstore.Backend
	callsLeft int
	overtake  func()
}

func (b *overtakenBackend) Counts(ctx context.Context, f recordstore.Filter) (map[string]int64, error) {
	counts, err := b.Backend.Counts(ctx, f)
	b.callsLeft--
	if b.callsLeft == 0 {
		b.overtake()
	}
	return counts, err
}

func TestTwoHostsDeleteASurplusOnce(t *testing.T) {
	onRealStores(t, func(t *testing.T, store tracking.Store, _ func() int64) {
		for call := 1; call <= 3; call++ {
			fast := withoutLoops(t, store, tracking.Options{MaxComplete: 20})
			overtaken := &overtakenBackend{Backend: store, callsLeft: call, overtake: func() { fast.expireSurplusAfter(time.Hour) }}
			slow := withoutLoops(t, entryStore{overtaken}, fast.options)
			fast.hostProcess()
			slow.hostProcess()
			fast.finishMany(30, core.OutcomeSuccess, 0)
			slow.expireSurplusAfter(time.Hour)
			equal(t, fmt.Sprint("records when overtaken at count ", call), slow.countOf(tracking.StateComplete), 20)
		}
	})
}

func TestASurplusRecordStaysUntilItsResultCanBeRead(t *testing.T) {
	withSystem(t, tracking.Options{MaxComplete: 1}, answer, func(t *testing.T, s *system) {
		s.publish("delayed", time.Minute, nil)
		s.publish("latest", 0, nil)
		s.after(time.Minute+surplusRetention-time.Second, "delayed", tracking.StateComplete)
		s.after(2*surplusInterval, "latest", tracking.StateComplete)
		s.wantGone("delayed")
	})
}

func TestLateJobsOutliveThoseThatEndedBeforeThem(t *testing.T) {
	onRealStores(t, func(t *testing.T, store tracking.Store, _ func() int64) {
		f := withoutLoops(t, store, tracking.Options{MaxComplete: 50})
		f.hostProcess()
		finish := func(prefix string, n int, after time.Duration) {
			var updates []*update
			for _, number := range numbers(n) {
				u := f.runUpdate("p", f.newPublish(prefix+number), core.OutcomeSuccess)
				u.Attempt.FinishedAt = u.At.Add(after)
				updates = append(updates, u)
			}
			f.send(updates...)
		}
		finish("late", 3, time.Minute)
		finish("quick", 80, 0)
		f.expireSurplusAfter(time.Hour)
		f.wantState("late0", tracking.StateComplete)
		equal(t, "records with three late ones", f.countOf(tracking.StateComplete), 53)

		finish("very late", 40, 10*time.Minute)
		finish("next", 50, 2*time.Minute)
		f.expireSurplusAfter(2 * time.Hour)
		f.wantGone("late0")
		equal(t, "records with too many late ones", f.countOf(tracking.StateComplete), 55)
	})
}

func TestMaxCompleteAlsoBoundsSupersededRecords(t *testing.T) {
	withRig(t, tracking.Options{MaxComplete: 10}, func(t *testing.T, r *rig) {
		r.Recorder.mu.Lock()
		r.hosted["p"] = true
		r.Recorder.mu.Unlock()
		r.finishMany(3, core.OutcomeDiscarded, 1)
		for i := range 499 {
			u := r.runUpdate("p", r.newPublish(strconv.Itoa(i)), core.OutcomeDiscarded)
			u.Attempt.Error = duplicate.SupersededBy + "last"
			testenv.Must(t, r.buffer.write(r.ctx, []*update{u}))
		}
		time.Sleep(time.Minute)
		counts, err := r.Counts(r.ctx, "p", "")
		testenv.Must(t, err)
		equal(t, "the latest records and the other discarded ones", counts[tracking.StateDiscarded], 13)
		r.wantState("498", tracking.StateDiscarded)
	})
}

func TestOneCountServesAllProcessesBelowTheLimit(t *testing.T) {
	counted := &overtakenBackend{Backend: tracking.NewMemoryStore()}
	f := withoutLoops(t, entryStore{counted}, tracking.Options{MaxComplete: 20})
	f.hostProcess()
	for _, process := range []string{"q", "r"} {
		testenv.Must(t, f.Extension(process).Stage.Admit(f.ctx, nil))
	}
	f.finishMany(20, core.OutcomeSuccess, 0)
	counted.callsLeft = 0
	f.expireSurplusAfter(time.Hour)
	equal(t, "counts", -counted.callsLeft, 1)

	f.finishMany(1, core.OutcomeSuccess, 0)
	f.expireSurplusAfter(2 * time.Hour)
	equal(t, "records", f.countOf(tracking.StateComplete), 20)
}
