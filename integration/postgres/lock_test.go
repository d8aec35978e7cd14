package postgres

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// lockTable builds an index in a transaction, which keeps its lock until unlock. name is how status shows that lock.
func (l lab) lockTable(table string) (name string, unlock func()) {
	tx, err := l.DB.Pool.BeginTx(l.T.Context(), nil)
	testenv.Must(l.T, err)
	unlock = func() { tx.Rollback() }
	l.T.Cleanup(unlock)
	var pid int
	testenv.Must(l.T, tx.QueryRow("SELECT pg_backend_pid()").Scan(&pid))
	_, err = tx.Exec("CREATE INDEX ON " + table + " (id)")
	testenv.Must(l.T, err)
	return fmt.Sprintf("table %s is locked by PostgreSQL's process %d (CREATE INDEX)", table, pid), unlock
}

// fillPool publishes through a host from more goroutines than it has connections, until stop is called.
func fillPool(t *testing.T, host *e2e.Program) (stop func()) {
	url := "http://" + host.AdminAddr() + "/api/v1/jobs"
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var publishers sync.WaitGroup
	for range 20 {
		publishers.Go(func() {
			for wait.Sleep(ctx, 100*time.Millisecond) {
				request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(`{"type":"play.job"}`))
				request.Header.Set("Content-Type", "application/json")
				if response, err := e2e.SignedIn.Do(request); err == nil {
					response.Body.Close()
				}
			}
		})
	}
	stop = func() {
		cancel()
		publishers.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestHeartbeatsAndLeasesGoOnWhileAnIndexLocksATable(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for _, table := range []string{"consumer_tracking_records", "consumer_jobs"} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, e2e.NewPostgres(t, testsql.Postgres), stores)
			l.Edit("lease: 2s", "lease: 6s", "handler_timeout: 1m", "handler_timeout: 10m")
			host := l.work()
			release := filepath.Join(t.TempDir(), "release")
			running := l.Publish(fmt.Sprintf(`--payload={"until":%q}`, release))
			l.AwaitState("active", running)

			lock, unlock := l.lockTable(table)
			stop := fillPool(t, host)
			e2e.Eventually(t, limit, "writes wait for the lock", func() bool {
				return len(l.DB.Column("SELECT pid::text FROM pg_locks WHERE NOT granted AND relation = '"+table+"'::regclass")) >= 4
			})
			// A host is lost after 10 s without a heartbeat.
			since := l.DB.Column("SELECT clock_timestamp()::text")[0]
			e2e.Eventually(t, 3*limit, "heartbeats have gone on for 15 s", func() bool {
				if !l.DB.IsEmpty("consumer_hosts WHERE seen_at < now() - interval '10 s'") {
					t.Fatal("the host is lost")
				}
				if !l.DB.IsEmpty("consumer_leases WHERE expires_at < now()") {
					t.Fatal("the lease of the queue has expired")
				}
				return !l.DB.IsEmpty("consumer_hosts WHERE seen_at > '" + since + "'::timestamptz + interval '15 s'")
			})
			var report string
			e2e.Eventually(t, 3*limit, "status says that "+lock, func() bool {
				_, report, _ = l.Run(e2e.Worker, "status", "-o", "json")
				return strings.Contains(report, lock)
			})
			t.Log(report)
			if strings.Contains(report, `"host_lost"`) {
				t.Error("status calls the host lost")
			}

			stop()
			unlock()
			testenv.Must(t, os.WriteFile(release, nil, 0o600))
			l.AwaitSuccess(3*limit, running)
			if recovered := host.Entries("jobs.redelivered", "job.stale"); len(recovered) > 0 {
				t.Errorf("the host has lost its jobs: %+v", recovered)
			}
		})
	}
}
