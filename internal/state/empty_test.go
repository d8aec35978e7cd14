package state_test

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/pgsql/pgxdb"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestOnePollTellsWhichTablesAreEmpty(t *testing.T) {
	t.Parallel()
	store, _ := storeOnPostgres(t)
	ctx := state.WithExtraTime(t.Context(), time.Minute)
	isFoundEmpty := func(name string) bool {
		store.WasEmpty(name)
		value, err := store.PollTime(ctx, "SELECT to_timestamp(7)")
		if err != nil || value.Unix() != 7 {
			t.Fatalf("the poll gives %s, %v", value, err)
		}
		age, _ := store.WasEmpty(name)
		return age < time.Hour
	}
	if !isFoundEmpty("consumer_reports") {
		t.Error("a new table has rows")
	}
	testenv.Must(t, store.WriteReport(ctx, state.Topic{}, "owner", time.Hour, 1))
	if isFoundEmpty("consumer_reports") || !isFoundEmpty("consumer_keys") {
		t.Error("the poll mixes up the tables, or misses a row")
	}
	if isFoundEmpty("missing") {
		t.Error("a table that cannot be read counts as empty")
	}
}

// listeningDB counts the reads of a pool that listens for announcements.
type listeningDB struct {
	*pgxdb.DB
	reads atomic.Int64
}

func (db *listeningDB) Acquire(ctx context.Context) (pgsql.Conn, error) {
	db.reads.Add(1)
	return db.DB.Acquire(ctx)
}

func TestAListeningHostPollsAgainAfterAnAnnouncement(t *testing.T) {
	t.Parallel()
	announcer, tables := storeOnPostgres(t)
	db := &listeningDB{DB: tables.(*pgxdb.DB)}
	store := state.New(state.OnTables(table.Postgres{DB: db}), slog.New(slog.DiscardHandler))
	t.Cleanup(func() { store.Close(context.Background()) })
	ctx := state.WithExtraTime(t.Context(), time.Minute)
	// readsOfTwoPolls ignores a poll that repeats a result which has aged on a slow machine.
	readsOfTwoPolls := func() int64 {
		for {
			before, began := db.reads.Load(), time.Now()
			for range 2 {
				_, err := store.PollTime(ctx, "SELECT now()")
				testenv.Must(t, err)
			}
			if time.Since(began) < 4*time.Second {
				return db.reads.Load() - before
			}
		}
	}
	if n := readsOfTwoPolls(); n != 2 {
		t.Errorf("without a listener, two polls make %d reads", n)
	}
	listening, stop := context.WithCancel(t.Context())
	var listener sync.WaitGroup
	started := make(chan struct{})
	listener.Go(func() { _ = db.Listen(listening, "other", func() { close(started) }, nil) })
	<-started
	if n := readsOfTwoPolls(); n != 1 {
		t.Errorf("at the start of listening, two polls make %d reads", n)
	}
	before, _ := db.Announcements()
	testenv.Must(t, announcer.Update(ctx, func(tx *table.Tx) { tx.Announce() }))
	for count := before; count == before && t.Context().Err() == nil; count, _ = db.Announcements() {
		time.Sleep(time.Millisecond)
	}
	if n := readsOfTwoPolls(); n != 1 {
		t.Errorf("after an announcement, two polls make %d reads", n)
	}
	stop()
	listener.Wait()
	if n := readsOfTwoPolls(); n != 2 {
		t.Errorf("after the end of listening, two polls make %d reads", n)
	}
}
