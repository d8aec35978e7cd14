package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sourcetest"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/deadtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

func describe(stats core.QueueStats) string {
	return fmt.Sprintf("%d ready, %d delayed, %d in flight, %d dead", *stats.Ready, *stats.Delayed, *stats.InFlight, *stats.Dead)
}

func checkStats(t testing.TB, d *Driver, b core.Binding, want string) {
	t.Helper()
	stats, err := d.Inspect(t.Context(), b)
	testenv.Must(t, err)
	if describe(stats) != want {
		t.Errorf("the queue has %s, want %s", describe(stats), want)
	}
}

func namesOf(jobs []transport.StoredJob) (names []string) {
	for _, job := range jobs {
		names = append(names, nameOf(job.Body))
	}
	return names
}

func checkPeek(t testing.TB, d *Driver, b core.Binding, limit int, want ...string) {
	t.Helper()
	jobs, err := d.Peek(t.Context(), b, limit)
	testenv.Must(t, err)
	if !slices.Equal(namesOf(jobs), want) {
		t.Errorf("Peek returned %q, want %q", namesOf(jobs), want)
	}
}

func drainAll(t testing.TB, d *Driver, b core.Binding, limit int) (all []transport.StoredJob) {
	t.Helper()
	testenv.Must(t, d.Drain(t.Context(), b, limit, func(jobs []transport.StoredJob) error {
		all = append(all, jobs...)
		return nil
	}))
	return all
}

func openPort(t testing.TB, d *Driver, b core.Binding) core.PublishPort {
	t.Helper()
	port, err := d.OpenPublisher(t.Context(), b)
	testenv.Must(t, err)
	return port
}

func publishTo(t testing.TB, d *Driver, b core.Binding, msgs ...core.Message) {
	t.Helper()
	testenv.Must(t, errors.Join(openPort(t, d, b).Publish(t.Context(), msgs)...))
}

func TestPublishSplitsBatchesAndRefusesOnlyWhatIsTooLarge(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		port := openPort(t, d, f.binding)
		msgs := make([]core.Message, broker.MaxBatch+3)
		msgs[1].Body = make([]byte, jobtable.MaxBody+1) // untouched pages take no memory
		msgs[2].Delay = jobtable.MaxWait
		for i, err := range port.Publish(t.Context(), msgs) {
			if (i == 1) != errors.Is(err, core.ErrTooLarge) || (i != 1 && err != nil) {
				t.Errorf("message %d: %v", i, err)
			}
		}
		testenv.Must(t, port.Close(t.Context()))
		errs := port.Publish(t.Context(), msgs[:1])
		if len(errs) != 1 || !errors.Is(errs[0], core.ErrClosed) {
			t.Errorf("a closed publisher returned %v", errs)
		}
		checkStats(t, d, f.binding, fmt.Sprintf("%d ready, 1 delayed, 0 in flight, 0 dead", broker.MaxBatch+1))
	})
}

func TestInspectReportsTheAgeOfTheOldestWaitingJob(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.insert("now() - interval '1 day'", "running")
		f.worker(d).receive(1)
		stats, err := d.Inspect(t.Context(), f.binding)
		if err != nil || stats.OldestSeconds != nil {
			t.Errorf("without a waiting job the age is %v: %v", stats.OldestSeconds, err)
		}
		f.insert("now() - interval '1 hour'", "held back")
		f.exec(`UPDATE {schema}.consumer_jobs SET owner = 0 WHERE owner IS NULL`)
		checkStats(t, d, f.binding, "1 ready, 0 delayed, 1 in flight, 0 dead")
		stats, err = d.Inspect(t.Context(), f.binding)
		testenv.Must(t, err)
		if *stats.OldestSeconds < 3500 || *stats.OldestSeconds > 7200 {
			t.Errorf("the age is %g seconds, want an hour", *stats.OldestSeconds)
		}
	})
}

func TestDrainTakesEveryJobThatNoLiveWorkerHolds(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "running")
		other := f.open(steady)
		withoutBackground(t, other)
		f.worker(other).receive(1)
		f.insert("now() + interval '1 hour'", "delayed")
		f.insert("now()", "orphan", "held back", envelope("urgent", ""))
		f.exec(`UPDATE {schema}.consumer_jobs SET owner = CASE body WHEN 'orphan' THEN 77 WHEN 'held back' THEN 0 ELSE owner END`)
		f.exec(`UPDATE {schema}.consumer_jobs SET priority = 2 WHERE id = 5`)
		d := f.open(Options{Pool: 1})
		refused := errors.New("the target is down")
		err := d.Drain(t.Context(), f.binding, 0, func([]transport.StoredJob) error {
			checkStats(t, d, f.binding, "3 ready, 1 delayed, 1 in flight, 0 dead") // the only connection is free
			return refused
		})
		if err != refused {
			t.Errorf("Drain returned %v, want the store's error", err)
		}
		first := drainAll(t, d, f.binding, 1)
		if len(first) != 1 || !strings.Contains(string(first[0].Body), `"priority":"high"`) || !first[0].Due.IsZero() {
			t.Fatalf("the first job is %+v, want the urgent one with its priority", first)
		}
		rest := drainAll(t, d, f.binding, 0)
		if !slices.Equal(namesOf(rest), []string{"orphan", "held back", "delayed"}) {
			t.Fatalf("moved %q", namesOf(rest))
		}
		left := time.Until(rest[2].Due)
		if left < 30*time.Minute || left > time.Hour+time.Minute {
			t.Errorf("the delayed job is due in %s", left)
		}
		checkStats(t, d, f.binding, "0 ready, 0 delayed, 1 in flight, 0 dead")
	})
}

func TestAnInterruptedDrainRemovesTheBatchThatItHasStored(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insertMany("now()", broker.MaxBatch+1)
		d := f.open(steady)
		ctx, cancel := context.WithCancel(t.Context())
		err := d.Drain(ctx, f.binding, 0, func([]transport.StoredJob) error {
			cancel()
			return nil
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("Drain returned %v", err)
		}
		checkStats(t, d, f.binding, "1 ready, 0 delayed, 0 in flight, 0 dead")
	})
}

// bury makes dead letters of the queue's next n jobs.
func (f *fixture) bury(d *Driver, n int, text string) deadletter.Store {
	f.t.Helper()
	w := f.worker(d)
	var batch []core.Settlement
	for _, delivery := range w.receive(n) {
		batch = append(batch, dead(delivery, text))
	}
	w.apply(batch...)
	testenv.Must(f.t, w.Close(f.t.Context()))
	store, err := d.OpenDeadLetters(f.t.Context(), f.binding)
	testenv.Must(f.t, err)
	return store
}

func entriesOf(t testing.TB, store deadletter.Store) (entries []*deadletter.Entry) {
	t.Helper()
	testenv.Must(t, store.Visit(t.Context(), func(page deadletter.Page) error {
		entries = append(entries, page.Entries()...)
		return nil
	}))
	return entries
}

func TestBytesThatTextRefusesSurviveInDeadLetters(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		const raw, text = "\x00\xff not text", "failed at \x00"
		id := `\u0000` + strings.Repeat("long", 3000)
		d := f.open(steady)
		publishTo(t, d, f.binding, core.Message{Body: []byte(raw)}, core.Message{Body: []byte(envelope(id, ""))})
		entries := entriesOf(t, f.bury(d, 2, text))
		if len(entries) != 2 || string(entries[0].Record.Raw) != raw || entries[0].Record.Error != text || entries[1].ID != "\x00"+id[6:] {
			t.Fatalf("the dead letters are %.200v", entries)
		}
		if f.number(`SELECT count(*) FROM {schema}.consumer_dead_jobs WHERE job_id = $1`, entries[0].ID) != 1 {
			t.Error("the table does not show the id by which commands know the malformed message")
		}
	})
}

func TestAVisitReadsDeadLettersOnceAndInOrder(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		const letters = 100 // two pages
		d := f.open(steady)
		f.insertMany("now()", letters+2)
		store := f.bury(d, letters, "failed")
		seen := 0
		testenv.Must(t, store.Visit(t.Context(), func(page deadletter.Page) error {
			f.bury(d, 1, "added during the visit")
			for _, entry := range page.Entries() {
				seen++
				if string(entry.Record.Raw) != fmt.Sprint(seen) {
					t.Errorf("entry %d is %s", seen, entry.Record.Raw)
				}
			}
			for _, want := range []int{2, 0} {
				removed, err := page.Remove(t.Context(), page.Entries()[:2])
				if removed != want || err != nil {
					t.Errorf("removed %d, want %d: %v", removed, want, err)
				}
			}
			return nil
		}))
		count, err := store.Count(t.Context())
		if seen != letters || count != letters+2-4 || err != nil {
			t.Errorf("%d entries were visited and %d are left: %v", seen, count, err)
		}
		testenv.Must(t, store.Visit(t.Context(), func(deadletter.Page) error { return deadletter.ErrEnough }))
		sourcetest.CheckDeadPages(t, store)
	})
}

func TestASearchByIDFetchesOnlyItsDeadLetters(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		msgs := []core.Message{{Body: []byte("no job")}, {Body: []byte(envelope(`\u0000`, ""))}}
		for i := range 20 {
			msgs = append(msgs, core.Message{Body: []byte(envelope(fmt.Sprint("j", i), ""))})
		}
		publishTo(t, d, f.binding, msgs...)
		store := f.bury(d, len(msgs), "failed")
		search := func(filter deadletter.Filter) (fetched, matches int) {
			matches, err := deadops.Purge(t.Context(), store, filter, deadops.PurgeOptions{DryRun: true, Progress: func(n, _ int) { fetched = n }})
			testenv.Must(t, err)
			return fetched, matches
		}
		for _, entry := range entriesOf(t, store) {
			if _, matches := search(deadletter.Filter{ID: entry.ID}); matches != 1 {
				t.Errorf("%q has %d matches", entry.ID, matches)
			}
		}
		// The message that is no job comes too.
		if fetched, matches := search(deadletter.Filter{Where: deadletter.IDs{"j3", "j19", "none"}}); fetched != 3 || matches != 2 {
			t.Errorf("%d dead letters were fetched for %d matches", fetched, matches)
		}
	})
}

func TestAReplayKeepsThePriorityOfTheRow(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		for name, target := range map[string]*Driver{"atomically": d, "through another driver": f.open(steady)} {
			f.insert("now()", envelope("a", ""), envelope("b", `"priority":"low"`))
			f.exec(`UPDATE {schema}.consumer_jobs SET priority = 3`)
			report, err := deadops.Replay(t.Context(), f.bury(d, 2, "failed"), openPort(t, target, f.binding), deadletter.Filter{}, deadops.ReplayOptions{})
			if report.Replayed != 2 || err != nil || f.countJobs("NOT direct AND priority = 3") != 1 || f.countJobs("priority = -1") != 1 {
				t.Errorf("replayed %s: %+v, %v; or the priorities are wrong", name, report, err)
			}
			checkStats(t, d, f.binding, "2 ready, 0 delayed, 0 in flight, 0 dead")
			f.exec(`DELETE FROM {schema}.consumer_jobs`)
		}
	})
}

func TestAMoveSkipsRemovedDeadLettersAndOtherDrivers(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		f.insert("now()", "purged", "kept")
		testenv.Must(t, f.bury(d, 2, "failed").Visit(t.Context(), func(page deadletter.Page) error {
			_, err := page.Remove(t.Context(), page.Entries()[:1])
			testenv.Must(t, err)
			msgs := []core.Message{{Body: []byte("purged")}, {Body: []byte("kept")}}
			_, err = page.(deadops.Mover).Move(t.Context(), openPort(t, f.open(steady), f.binding), page.Entries(), msgs)
			if !errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("a move to another driver returned %v", err)
			}
			_, err = page.(deadops.Mover).Move(t.Context(), openPort(t, d, f.binding), page.Entries(), msgs)
			return err
		}))
		checkPeek(t, d, f.binding, 5, "kept")
	})
}

func TestImportedDeadLettersRespectTheLimit(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		var records []*core.DeadRecord
		for _, body := range []string{"a", "b", "c"} {
			records = append(records, &core.DeadRecord{Raw: []byte(body), Reason: jobrun.ReasonMalformed})
		}
		for _, c := range []struct {
			policy core.DeadLetterPolicy
			errs   []error
			kept   string
		}{
			{kept: "abc"},
			{policy: core.DeadLetterPolicy{MaxLen: 2, OnFull: core.OnFullStop}, errs: []error{nil, nil, core.ErrDeadLettersFull}, kept: "ab"},
			{policy: core.DeadLetterPolicy{MaxLen: 2, OnFull: core.OnFullDropOldest}, kept: "bc"},
		} {
			f.binding.Queue, f.binding.DeadLetters = c.kept, c.policy
			store, err := d.OpenDeadLetters(t.Context(), f.binding)
			testenv.Must(t, err)
			errs := store.(core.DeadSink).Store(t.Context(), records)
			kept := ""
			for _, entry := range entriesOf(t, store) {
				kept += string(entry.Record.Raw)
			}
			if kept != c.kept || !slices.Equal(errs, c.errs) {
				t.Errorf("%+v keeps %q and returns %v, want %q and %v", c.policy, kept, errs, c.kept, c.errs)
			}
		}
	})
}

func TestOneReplayRunsAtATime(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		store := deadtable.New(dbOf(f.open(steady)), f.binding)
		held, release, err := store.Exclude(t.Context())
		testenv.Must(t, err)
		defer release()
		f.exec(`UPDATE {schema}.consumer_leases SET holder = 'another replay', expires_at = 'infinity'`)
		_, _, err = store.Exclude(t.Context())
		if err == nil || !strings.Contains(err.Error(), "another replay") {
			t.Errorf("a second replay got %v", err)
		}
		await(t, "the first replay notices its loss", isClosed(held.Done()))
		f.exec(`UPDATE {schema}.consumer_leases SET expires_at = '2001-01-01'`) // its owner has crashed
		_, releaseNext, err := store.Exclude(t.Context())
		testenv.Must(t, err)
		releaseNext()
		if f.number(`SELECT count(*) FROM {schema}.consumer_leases`) != 0 {
			t.Error("the lock is still there")
		}
	})
}

func TestApplyTopologyCreatesTheTablesInAnySchema(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(Options{Schema: `Odd "name's" ` + f.binding.Queue, Lease: time.Hour})
		for _, want := range []transport.ObjectState{transport.ObjectMissing, transport.ObjectOK} {
			objects, err := d.DiffTopology(t.Context(), f.binding)
			testenv.Must(t, err)
			differs := slices.ContainsFunc(objects, func(o transport.Object) bool { return o.State != want })
			if differs || objects[0].Name != f.binding.Queue || objects[1].Name != d.options.Schema+".consumer_jobs" {
				t.Errorf("the objects are %+v, want all %s", objects, want)
			}
			testenv.Must(t, d.ApplyTopology(t.Context(), f.binding))
		}
		temporary, remove, err := d.TemporaryQueue(f.binding, "bench")
		testenv.Must(t, err)
		publishTo(t, d, temporary, core.Message{Body: []byte("temporary")})
		publishTo(t, d, f.binding, core.Message{Body: []byte("lasting")})
		testenv.Must(t, remove(t.Context()))
		checkPeek(t, d, temporary, 5)
		w := f.worker(d)
		w.apply(core.Settlement{D: w.receive(1)[0], Verdict: core.VerdictRetry})
		checkPeek(t, d, f.binding, 5, "lasting")
	})
}
