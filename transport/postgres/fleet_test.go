package postgres

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/consume"
)

// addSilentWorkers adds the leases of workers that take no job, because they are full, paused, frozen or dead.
func (f *fixture) addSilentWorkers(n int) {
	f.exec(`INSERT INTO {schema}.consumer_leases (id, queue, holder, duration, expires_at)
		SELECT n, $1, 'silent', '1 hour', now() + '1 hour' FROM generate_series(1, $2::int) n`, f.binding.Queue, n)
}

// learnPosition renews the lease, which tells the worker of the others.
func (w *worker) learnPosition() {
	testenv.Must(w.t, consume.NewKeeper(groupOf(w.driver)).Renew(w.t.Context(), []*consume.Source{w.Source}, patience))
}

func onPlainAndKeyedQueues(t *testing.T, kinds []testsql.Kind, test func(*testing.T, *fixture)) {
	t.Parallel()
	for name, fairBy := range map[string]string{"plain": "", "keyed": "meta.tenant"} {
		t.Run(name, func(t *testing.T) {
			onServers(t, kinds, func(t *testing.T, f *fixture) {
				f.binding.FairBy = fairBy
				test(t, f)
			})
		})
	}
}

// countClaims recognizes a claim by two of its arguments.
func countClaims(p proxied, w *worker, claims *atomic.Int64) {
	leaseID := binary.BigEndian.AppendUint64(nil, uint64(w.CurrentLease().ID))
	maxBytes := binary.BigEndian.AppendUint32(nil, broker.MaxBatchBytes)
	p.proxy.Filter(func(c testproxy.Chunk) testproxy.Action {
		if c.Direction == testproxy.ToServer && bytes.Contains(c.Bytes, leaseID) && bytes.Contains(c.Bytes, maxBytes) {
			claims.Add(1)
		}
		return testproxy.Pass
	})
}

func TestAPublishDoesNotMakeEveryWorkerClaim(t *testing.T) {
	testenv.Full(t)
	onPlainAndKeyedQueues(t, []testsql.Kind{testsql.Postgres}, func(t *testing.T, f *fixture) {
		const hosts, jobs = 12, 100
		var claims, finished atomic.Int64
		var workers []*worker
		for range hosts {
			d := f.openProxied(Options{Lease: time.Hour})
			w := f.worker(d)
			countClaims(d, w, &claims)
			workers = append(workers, w)
		}
		for _, w := range workers {
			w.learnPosition()
			inBackground(t, func(ctx context.Context) {
				for ctx.Err() == nil {
					deliveries, _ := w.Receive(ctx, 16)
					finished.Add(int64(len(w.results(done(deliveries...)...))))
				}
			})
			await(t, "the worker is idle", w.Idle.Load)
		}
		claims.Store(0)
		publisher := f.open(steady)
		for i := range int64(jobs) {
			publishTo(t, publisher, f.binding, core.Message{Body: []byte(envelope(fmt.Sprint(i), ""))})
			await(t, "the job is finished", func() bool { return finished.Load() > i })
		}
		// On a loaded machine, some backups claim as well.
		if n := claims.Load(); n < jobs || n > jobs*hosts*2/3 {
			t.Errorf("%d workers have made %d claims for %d jobs", hosts, n, jobs)
		}
	})
}

func TestAJobStartsAlthoughThePreferredWorkersAreSilent(t *testing.T) {
	onPlainAndKeyedQueues(t, testsql.PostgresKinds, func(t *testing.T, f *fixture) {
		f.addSilentWorkers(1000)
		w := f.worker(f.open(steady))
		w.learnPosition()
		for _, due := range []string{"now() + interval '100 ms'", "now()"} {
			w.apply(done(w.receiveWhenIdle(func() { f.insert(due, envelope("a", "")) }))...)
		}
	})
}

func TestAWorkerThatMeetsABurstCallsTheOthers(t *testing.T) {
	onPlainAndKeyedQueues(t, directKinds, func(t *testing.T, f *fixture) {
		f.addSilentWorkers(10)
		var isListening, isCalled atomic.Bool
		inBackground(t, func(ctx context.Context) {
			_ = f.db.Listen(ctx, "consumer_jobs", func() { isListening.Store(true) }, func(payload string, _ bool) {
				isCalled.CompareAndSwap(false, payload == "\x01"+f.binding.Queue)
			})
		})
		await(t, "the test listens", isListening.Load)
		w := f.worker(f.open(steady))
		w.learnPosition()
		f.insert("now()", envelope("a", ""), envelope("b", ""))
		w.receive(1)
		await(t, "the worker calls for help", isCalled.Load)
	})
}

func TestASingleWorkerClaimsOnceForEachJob(t *testing.T) {
	onServers(t, []testsql.Kind{testsql.Postgres}, func(t *testing.T, f *fixture) {
		const jobs = 20
		var claims, finished atomic.Int64
		d := f.openProxied(Options{Lease: time.Hour})
		w := f.worker(d)
		countClaims(d, w, &claims)
		await(t, "a notification arrives", func() bool {
			f.exec("SELECT pg_notify('consumer_jobs', $1)", f.binding.Queue)
			return len(w.Woken) > 0
		})
		inBackground(t, func(ctx context.Context) {
			for ctx.Err() == nil {
				deliveries, _ := w.Receive(ctx, 16)
				finished.Add(int64(len(w.results(done(deliveries...)...))))
			}
		})
		for i := range int64(jobs) {
			await(t, "the worker is idle", w.Idle.Load)
			w.Cursor.Rewind() // The next rescan is due, as it is after a quiet moment.
			f.insert("now()", "job")
			await(t, "the job is finished", func() bool { return finished.Load() > i })
		}
		// A poll can find a job just before its notification arrives.
		if n := claims.Load(); n < jobs || n >= 2*jobs {
			t.Errorf("it has made %d claims for %d jobs", n, jobs)
		}
	})
}
