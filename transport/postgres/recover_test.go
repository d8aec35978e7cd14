package postgres

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// revoke deletes a worker's lease, as another worker does when it has expired.
func (f *fixture) revoke(w *worker) {
	f.exec(`DELETE FROM {schema}.consumer_leases WHERE id = $1`, w.CurrentLease().ID)
}

// withoutBackground keeps a driver from renewing, recovering and polling by itself.
func withoutBackground(t testing.TB, d *Driver) {
	testenv.Must(t, groupOf(d).StartBackground())
	groupOf(d).StopBackground()
	groupOf(d).Background.Wait()
}

func checkStale(t testing.TB, errs []error) {
	t.Helper()
	for i, err := range errs {
		if !errors.Is(err, core.ErrStale) {
			t.Errorf("item %d: %v, want ErrStale", i, err)
		}
	}
}

func TestAResultIsStaleOnceAnotherWorkerHasTheJob(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "running", "done", "dead")
		d := f.open(steady)
		withoutBackground(t, d)
		slow := f.worker(d)
		late := slow.receive(3)
		f.revoke(slow)
		other := f.worker(f.open(steady))
		again := other.receive(3)
		checkCrashes(t, again, 1)
		other.apply(done(again[1])[0], dead(again[2], "failed"))
		checkStale(t, slow.results(done(late...)...))
		await(t, "the slow worker's jobs are cancelled", isClosed(late[0].Lost))
		other.apply(done(again[0])...)
	})
}

func TestARenewalFindsThatTheLeaseIsGone(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "running")
		w := f.worker(f.open(quick))
		running := w.receive(1)
		f.revoke(w)
		await(t, "the job is cancelled", isClosed(running[0].Lost))
	})
}

func TestRecoverySkipsALockedJobAndComesBack(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "finishes", "rolls back", "free")
		crashed := f.worker(f.open(steady))
		crashed.receive(3)
		finishing, failing := f.begin(), f.begin()
		finishing.exec(`DELETE FROM {schema}.consumer_jobs WHERE body = 'finishes'`)
		failing.exec(`DELETE FROM {schema}.consumer_jobs WHERE body = 'rolls back'`)
		f.revoke(crashed)
		other := f.worker(f.open(steady))
		checkNames(t, other.receive(1), "free")
		finishing.commit()
		failing.rollback()
		groupOf(other.driver).Recoverer.Hurry()
		checkNames(t, other.receive(1), "rolls back")
		checkStats(t, other.driver, f.binding, "0 ready, 0 delayed, 2 in flight, 0 dead")
	})
}

func TestAllOrphansAreRequeuedAtOnceAndReported(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		const jobs = broker.MaxBatch + 5
		f.insertMany("now()", jobs+1)
		f.exec(`UPDATE {schema}.consumer_jobs SET owner = CASE id WHEN 1 THEN 0 ELSE 77 END`) // as in a dump without leases
		w := f.worker(f.open(steady))
		await(t, "all are reported", func() bool {
			_, recovered := w.reported()
			return recovered == jobs
		})
		checkCrashes(t, w.receive(jobs), 1)
		checkNames(t, w.rescan(1))
		if f.countJobs("owner = 0 AND crashes = 0") != 1 {
			t.Error("the job that a host holds back has changed")
		}
	})
}

func TestCloseLeavesALockedJobAndCountsNoCrash(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "locked", "free")
		w := f.worker(f.open(steady))
		w.receive(2)
		handler := f.begin()
		handler.exec(`DELETE FROM {schema}.consumer_jobs WHERE body = 'locked'`)
		testenv.Must(t, w.Close(t.Context()))
		handler.rollback()
		other := f.worker(f.open(steady))
		checkCrashes(t, other.receive(2), 0)
		testenv.Must(t, other.Close(t.Context()))
		_, recovered := other.reported()
		leases := f.number(`SELECT count(*) FROM {schema}.consumer_leases`)
		if recovered != 0 || leases != 1 {
			t.Errorf("%d jobs were reported as crashed and %d leases are left, want 0 and the closed one", recovered, leases)
		}
	})
}

func TestALockedJobDoesNotHoldUpItsBatch(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		f.insert("now()", "locked", "free")
		w := f.worker(f.open(steady))
		deliveries := w.receive(2)
		handler := f.begin()
		handler.exec(`DELETE FROM {schema}.consumer_jobs WHERE body = 'locked'`)
		errs := w.results(done(deliveries...)...)
		if !errors.Is(errs[0], consume.ErrRowLocked) || errs[1] != nil {
			t.Errorf("the results are %v, want only the first to fail", errs)
		}
		handler.rollback()
		w.apply(done(deliveries[0])...)
		checkStats(t, w.driver, f.binding, "0 ready, 0 delayed, 0 in flight, 0 dead")
	})
}

func TestAClaimWhoseReplyIsLostStrandsNothing(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.openProxied(steady)
		w := f.worker(d)
		f.insert("now()", "running", "a", "b", "c")
		running := w.receive(1)
		d.loseReply("SELECT 4\x00") // The last row has the times.
		_, err := w.Receive(t.Context(), 3)
		if !errors.Is(err, core.ErrUnavailable) {
			t.Fatalf("Receive returned %v, want ErrUnavailable", err)
		}
		again := w.receive(3)
		checkNames(t, again, "a", "b", "c")
		checkCrashes(t, again, 0)
		w.apply(done(append(again, running...)...)...)
	})
}

func TestARepeatedRetryLeavesTheNextDeliveryAlone(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.openProxied(steady)
		withoutBackground(t, d.Driver) // a renewal's reply has the same text
		w := f.worker(d)
		f.insert("now()", "first")
		retry := core.Settlement{D: w.receive(1)[0], Verdict: core.VerdictRetry, Next: []byte("second")}
		d.loseReply("UPDATE 1\x00")
		if w.results(retry)[0] == nil {
			t.Fatal("the reply was not lost")
		}
		second := w.receive(1)
		checkStale(t, w.results(retry))
		checkStats(t, d.Driver, f.binding, "0 ready, 0 delayed, 1 in flight, 0 dead")
		w.apply(done(second...)...)
	})
}

func TestAWorkerThatCannotRenewKeepsItsJobs(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.openProxied(quick)
		w := f.worker(d)
		f.insert("now()", "job")
		first := w.receive(1)
		d.down()
		await(t, "the lease has expired", func() bool {
			return f.number(`SELECT count(*) FROM {schema}.consumer_leases WHERE expires_at < now()`) == 1
		})
		w.awaitStatus("not ready", func(s core.Status) bool { return !s.Ready && s.Reason != "" })
		d.up()
		w.awaitStatus("ready", func(s core.Status) bool { return s.Ready })
		if isClosed(first[0].Lost)() || first[0].Lapsed != nil {
			t.Error("the job is cancelled")
		}
		await(t, "its result is stored", func() bool { return w.results(done(first...)...)[0] == nil })
	})
}

func TestAJobThatIsLeftUnsettledReturnsWithItsProgress(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		w := f.worker(f.open(steady))
		f.insert("now()", "saves", "in doubt", "plain")
		lost := w.receive(3)
		lease.RowOf(lost[0]).KeepProgress(func() []byte { return []byte("saved") })
		lease.RowOf(lost[1]).KeepProgress(func() []byte { return nil })
		testenv.Must(t, w.Close(t.Context()))
		await(t, "the jobs are requeued", func() bool { return f.countJobs("owner IS NULL") == 3 })
		rewritten := f.countJobs("body = 'saved' AND NOT direct AND crashes = 0")
		unchanged := f.countJobs("body IN ('in doubt', 'plain') AND direct")
		if rewritten != 1 || unchanged != 2 {
			t.Errorf("%d jobs are rewritten and %d are unchanged, want 1 and 2", rewritten, unchanged)
		}
	})
}

func TestAnIdleReceiveReportsAnOutageAndItsEnd(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.openProxied(steady)
		w := f.worker(d)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		results := make(chan error, 1)
		go func() {
			_, err := w.Receive(ctx, 1)
			results <- err
		}()
		await(t, "the worker is idle", w.Idle.Load)
		d.down()
		err := <-results
		if !errors.Is(err, core.ErrUnavailable) {
			t.Fatalf("Receive returned %v, want ErrUnavailable", err)
		}
		d.up()
		for err != nil {
			_, err = w.Receive(ctx, 1)
		}
		testenv.Must(t, ctx.Err())
	})
}

func TestNoLeaseExpiresRightAfterAnOutage(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		for name, c := range map[string]struct {
			wasCutOff, isNew bool
			duration         string
			kept             int64
		}{
			"a steady host":            {duration: "1ms"},
			"a new host":               {isNew: true, duration: "1ms", kept: 1},
			"renewals have stalled":    {wasCutOff: true, duration: "100ms", kept: 1},
			"the server has restarted": {duration: "1 day", kept: 1},
		} {
			f.exec(`INSERT INTO {schema}.consumer_leases (id, queue, holder, duration, expires_at) VALUES (1, 'q', 'other', $1::text::interval, '2001-01-01')`, c.duration)
			interval := time.Minute
			if c.wasCutOff {
				interval = time.Nanosecond // every renewal is late
			}
			k := consume.NewKeeper(groupOf(f.open(steady)))
			if !c.isNew {
				k.GraceEnds = time.Now()
			}
			await(t, "a renewal succeeds", func() bool { return k.Renew(t.Context(), nil, interval) == nil })
			kept := f.number(`WITH kept AS (DELETE FROM {schema}.consumer_leases RETURNING 1) SELECT count(*) FROM kept`)
			if kept != c.kept {
				t.Errorf("%s: %d leases are kept, want %d", name, kept, c.kept)
			}
		}
	})
}

func TestALeaseThatExpiresAfterARenewalIsLeftToTheNextOne(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		renewedAt := time.UnixMicro(f.number(`SELECT (date_part('epoch', now()) * 1e6)::bigint`))
		f.exec(`INSERT INTO {schema}.consumer_leases (id, queue, holder, duration, expires_at)
			VALUES (1, 'q', 'dead', '1ms', '2001-01-01'), (2, 'q', 'stalled', '1ms', now())`)
		k := consume.NewKeeper(groupOf(f.open(steady)))
		k.Spared.Store(&consume.Expiry{ServerTime: renewedAt, ReachableFor: time.Hour})
		k.DeleteExpired(t.Context())
		kept := f.number(`SELECT coalesce(sum(id), 0)::bigint FROM {schema}.consumer_leases`)
		if kept != 2 {
			t.Errorf("the ids of the kept leases add up to %d, want 2", kept)
		}
	})
}

// A crash of the server can undo the latest claims. This undoes them by hand, to get every order of events.
func TestAForgottenClaimSettlesNothing(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		w, other := f.worker(f.open(steady)), f.worker(f.open(steady))
		for _, taker := range []string{"nobody", "a running job", "a dead letter"} {
			f.insert("now()", "a", "b", "c", "d")
			forgotten := w.receive(4)
			for _, d := range forgotten {
				lease.RowOf(d).InDoubt = true
			}
			f.exec(`UPDATE {schema}.consumer_jobs SET owner = NULL, claim = NULL`)
			want := "4 ready, 0 delayed, 0 in flight, 0 dead"
			switch taker {
			case "a running job":
				other.receive(4)
				want = "0 ready, 0 delayed, 4 in flight, 0 dead"
			case "a dead letter":
				for _, d := range other.receive(4) {
					other.apply(dead(d, "failed"))
				}
				want = "0 ready, 0 delayed, 0 in flight, 4 dead"
			}
			checkStale(t, w.results(
				core.Settlement{D: forgotten[0], Verdict: core.VerdictDone},
				core.Settlement{D: forgotten[1], Verdict: core.VerdictRetry, Next: []byte("next"), Delay: time.Hour},
				core.Settlement{D: forgotten[2], Verdict: core.VerdictRelease},
				dead(forgotten[3], "failed")))
			checkStats(t, w.driver, f.binding, want)
			f.exec(`DELETE FROM {schema}.consumer_jobs`)
		}
	})
}

func TestTheNextRenewalCancelsTheJobOfAForgottenClaim(t *testing.T) {
	onEachServer(t, func(t *testing.T, f *fixture) {
		d := f.open(steady)
		withoutBackground(t, d)
		w := f.worker(d)
		renew := func() {
			testenv.Must(t, consume.NewKeeper(groupOf(d)).Renew(t.Context(), []*consume.Source{w.Source}, time.Minute))
		}
		f.insert("now()", "kept", "deleted", "forgotten")
		deliveries := w.rescan(2)
		f.exec(`DELETE FROM {schema}.consumer_jobs WHERE body = 'deleted'`)
		renew()
		lost := isClosed(deliveries[0].Lost)
		if lost() {
			t.Fatal("the lease has ended although no claim is forgotten")
		}
		forgotten := w.rescan(1)
		f.exec(`UPDATE {schema}.consumer_jobs SET owner = NULL, claim = NULL WHERE body = 'forgotten'`)
		renew()
		if lost() || !isClosed(forgotten[0].Lost)() {
			t.Fatalf("only the forgotten job is to be cancelled; the other is: %v", lost())
		}
		checkCrashes(t, w.receive(1), 0)
		w.apply(done(deliveries[0])...)
	})
}

func TestACrashOfTheServerLosesNothing(t *testing.T) {
	// The log is written so seldom that the crash undoes the last claim, unless something else flushes it.
	onOwnServers(t, directKinds, []string{"-c", "wal_writer_delay=10s"}, func(t *testing.T, server *testsql.Server) {
		f := newFixture(t, server)
		d := f.open(steady)
		w := f.worker(d)
		var msgs []core.Message
		for _, body := range []string{"settled", "running", "claimed", "waiting"} {
			msgs = append(msgs, core.Message{Body: []byte(body)})
		}
		publishTo(t, d, f.binding, msgs...)
		held := w.receive(2)
		w.apply(done(held[0])...)
		held = append(held[1:], w.receive(1)...)
		server.Crash()
		for _, err := range w.results(done(held...)...) {
			if !errors.Is(err, core.ErrUnavailable) && !errors.Is(err, core.ErrStale) {
				t.Errorf("a settlement without a server returned %v", err)
			}
		}
		testenv.Must(t, server.Restart())
		f.db.Pool().Reset()
		left := 1
		for _, delivery := range held {
			var err error
			await(t, "the settlement has a result", func() bool {
				err = w.results(done(delivery)...)[0]
				return err == nil || errors.Is(err, core.ErrStale)
			})
			var exists bool
			testenv.Must(t, pgsql.Run(t.Context(), f.db, pgsql.Exec(`SELECT count(*) > 0 FROM {schema}.consumer_jobs WHERE body = $1`, delivery.Body).Into(&exists)))
			if exists != (err != nil) {
				t.Errorf("%s: the result is %v, and its row exists: %v", delivery.Body, err, exists)
			}
			if exists {
				left++
			}
		}
		t.Logf("%d jobs run again", left-1)
		rest := w.receive(left)
		checkCrashes(t, rest, 0)
		w.apply(done(rest...)...)
		if f.countJobs("true") != 0 {
			t.Error("a settled job has come back")
		}
	})
}
