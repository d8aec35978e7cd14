package pgsql_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// countingDB hands out no connection until it is opened.
type countingDB struct {
	pgsql.DB
	opened   chan struct{}
	acquired atomic.Int64
}

func (db *countingDB) Acquire(context.Context) (pgsql.Conn, error) {
	db.acquired.Add(1)
	<-db.opened
	return nil, io.EOF
}

func TestConcurrentReadsAskForOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &countingDB{opened: make(chan struct{})}
		ctx := pgsql.GatherReads(t.Context())
		var reads sync.WaitGroup
		for range 50 {
			reads.Go(func() {
				if err := pgsql.Read(ctx, db, pgsql.Exec("SELECT 1")); !errors.Is(err, io.EOF) {
					t.Errorf("got %v", err)
				}
			})
		}
		synctest.Wait()
		close(db.opened)
		reads.Wait()
		if db.acquired.Load() != 1 {
			t.Errorf("they have asked for %d", db.acquired.Load())
		}
	})
}

func TestGatheredReadGetsItsOwnRowsAndErrors(t *testing.T) {
	testsql.EachPostgres(t, func(t *testing.T, server *testsql.Server) {
		db := server.Tables(t)
		ctx := pgsql.GatherReads(t.Context())
		for _, divisors := range [][]int{{1, 2, 3}, {1, 2, 0, 3, 6}} {
			var reads sync.WaitGroup
			for _, n := range divisors {
				reads.Go(func() {
					var got []time.Duration
					err := pgsql.Read(ctx, db, pgsql.Column(&got, "SELECT unnest($1::interval[]) / $2::int", []time.Duration{time.Hour}, n))
					if (err != nil) != (n == 0) {
						t.Errorf("a division by %d gives %v", n, err)
					} else if err == nil && !slices.Equal(got, []time.Duration{time.Hour / time.Duration(n)}) {
						t.Errorf("a division by %d gives %v", n, got)
					}
				})
			}
			reads.Wait()
		}
	})
}
