package pgsql

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/notify"
)

const (
	// gatherTime lets the callers whom one reply has woken join the same batch.
	gatherTime = 2 * time.Millisecond
	// maxGathered bounds the callers of a batch, whose queries the server runs one after the other.
	maxGathered = 64
	// After these times each caller tries alone, so that a locked or slow table fails only its own readers.
	gatheredLockWait = 100 * time.Millisecond
	gatheredTimeout  = 2 * time.Second
)

type gathererKey struct{}

// GatherReads returns a context for a task that asks many things at once, and each only once. Its concurrent
// calls of Read share a connection and a round trip, and its statements are not prepared.
func GatherReads(ctx context.Context) context.Context {
	g := &gatherer{open: map[DB]*gathering{}}
	g.ctx = context.WithValue(ctx, gathererKey{}, g)
	return g.ctx
}

// SkipsPreparing reports whether a Conn must send statements without asking for their types first. Their rows
// then stay valid after Each has returned.
func SkipsPreparing(ctx context.Context, statements []Statement) bool {
	return ctx.Value(gathererKey{}) != nil && !slices.ContainsFunc(statements, needsTypes)
}

// needsTypes is false if each argument has the same text for any type of parameter that takes it.
func needsTypes(statement Statement) bool {
	return slices.ContainsFunc(statement.Args, func(arg any) bool {
		switch arg.(type) {
		case nil, bool, int, int32, int64, float64, string, time.Time, *time.Time, time.Duration,
			[]int32, []int64, []string, []time.Time, []*time.Time, []time.Duration:
			return false
		}
		return true
	})
}

type gatherer struct {
	ctx context.Context

	mu   sync.Mutex
	open map[DB]*gathering
}

// gathering is one batch. Callers add to it while it is in gatherer.open.
type gathering struct {
	queries []Statement
	callers int

	// done is closed when the errors are set.
	done                 chan struct{}
	connectErr, queryErr error
}

// ReadGathered is Read for a context from GatherReads. Unless isDone, it has delivered no row, and the caller
// sends the queries itself.
func ReadGathered(ctx context.Context, db DB, queries []Statement) (isDone bool, _ error) {
	if !SkipsPreparing(ctx, queries) {
		return false, nil
	}
	// The rows wait here, because the batch may fail later, or outlast this call.
	rows := make([][]Row, len(queries))
	buffered := make([]Statement, len(queries))
	for i, query := range queries {
		buffered[i] = query
		buffered[i].Each = func(row Row) error {
			rows[i] = append(rows[i], row)
			return nil
		}
	}
	batch := ctx.Value(gathererKey{}).(*gatherer).join(db, buffered)
	if !notify.Wait(ctx, batch.done) {
		return true, fmt.Errorf("wait for %s: %w", db.Address(), ctx.Err())
	}
	if batch.connectErr != nil {
		return true, batch.connectErr
	}
	if batch.queryErr != nil {
		return false, nil //nolint:nilerr // The error may be that of another caller.
	}
	for i, query := range queries {
		for _, row := range rows[i] {
			if query.Each == nil {
				break
			}
			if err := query.Each(row); err != nil {
				return true, err
			}
		}
	}
	return true, nil
}

func (g *gatherer) join(db DB, queries []Statement) *gathering {
	g.mu.Lock()
	defer g.mu.Unlock()
	batch := g.open[db]
	if batch == nil || batch.callers == maxGathered {
		batch = &gathering{done: make(chan struct{})}
		g.open[db] = batch
		go g.send(db, batch)
	}
	batch.callers++
	batch.queries = append(batch.queries, queries...)
	return batch
}

// send keeps the batch open until it has a connection.
func (g *gatherer) send(db DB, batch *gathering) {
	defer close(batch.done)
	tx := Begin(db)
	defer tx.Close()
	batch.connectErr = tx.Connect(g.ctx)
	time.Sleep(gatherTime)
	g.mu.Lock()
	if g.open[db] == batch {
		delete(g.open, db)
	}
	g.mu.Unlock()
	if batch.connectErr != nil {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, gatheredTimeout)
	defer cancel()
	tx.Queue(LimitLockWait(gatheredLockWait))
	batch.queryErr = tx.Commit(ctx, batch.queries...)
}
