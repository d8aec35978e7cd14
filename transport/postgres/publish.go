package postgres

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/shared/copublish"
)

// maxBody leaves room below PostgreSQL's limit of 1 GB for a value, which also applies to the hexadecimal
// form in a dump.
const maxBody = 256 << 20

const insertJobs = `INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
	SELECT $1, body, priority, clock_timestamp() + delay * interval '1 microsecond', false, true
	FROM unnest($2::bytea[], $3::smallint[], $4::bigint[]) AS job (body, priority, delay)`

// insertJob has no arrays, which for one row cost more than the insert.
const insertJob = `INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
	VALUES ($1, $2, $3, clock_timestamp() + $4::bigint * interval '1 microsecond', false, true)`

// publisher inserts the jobs of one queue.
type publisher struct {
	driver  *Driver
	queue   string
	binding core.Binding
	// refusedAt is when the server last refused to file jobs, or nil.
	refusedAt atomic.Pointer[time.Time]

	mu     sync.RWMutex // read-locked during a Publish
	closed bool
}

// OpenPublisher returns a publisher for b's queue. It connects on the first Publish.
func (d *Driver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	_, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	return &publisher{driver: d, queue: b.Queue, binding: b}, nil
}

// Publish stores each batch of messages in a transaction. After a failure it sends no further batch.
func (p *publisher) Publish(ctx context.Context, msgs []core.Message) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var failure error
	if p.closed {
		failure = core.ErrClosed
	}
	var errs []error
	for start := 0; start < len(msgs); {
		end := start + batchLen(msgs[start:])
		err := checkSize(msgs[start].Body)
		if err == nil {
			if failure == nil {
				failure = p.insert(ctx, msgs[start:end])
			}
			err = failure
		}
		if err != nil && errs == nil {
			errs = make([]error, len(msgs))
		}
		for i := start; i < end && err != nil; i++ {
			errs[i] = err
		}
		start = end
	}
	return errs
}

func (p *publisher) insert(ctx context.Context, msgs []core.Message) error {
	err := p.store(ctx, msgs)
	if err == nil {
		p.driver.watcher.announce(p.queue)
	}
	return p.driver.wrapSetup("publish to "+p.queue, err)
}

// store leaves the jobs of a keyed queue to the intake for a while if this user may only insert them.
func (p *publisher) store(ctx context.Context, msgs []core.Message) error {
	refusedAt := p.refusedAt.Load()
	if p.binding.IsKeyed() && (refusedAt == nil || time.Since(*refusedAt) > time.Minute) {
		err := p.storeWithRecords(ctx, filingInsert(ctx, &p.binding, msgs), msgs)
		if !pgsql.IsRefusal(err) {
			return err
		}
		if pgsql.NeedsOperator(err) {
			p.refusedAt.Store(new(time.Now()))
		}
	}
	return p.storeWithRecords(ctx, insertStatement(p.queue, msgs), msgs)
}

// storeWithRecords writes the jobs' records in the same transaction, if they belong in this schema. A fault of
// their tables does not fail the publish.
func (p *publisher) storeWithRecords(ctx context.Context, jobs pgsql.Statement, msgs []core.Message) error {
	records, tracked := copublish.From[pgsql.JobRecords](ctx)
	if !tracked || !records.AreIn(p.driver.stores) {
		return p.commit(ctx, jobs)
	}
	statements, committed := records.Insert(msgs)
	err := p.commit(ctx, append([]pgsql.Statement{jobs}, statements...)...)
	if err == nil {
		committed()
	}
	if pgsql.IsRefusal(err) {
		return p.commit(ctx, jobs)
	}
	return err
}

func (p *publisher) commit(ctx context.Context, statements ...pgsql.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	tx := pgsql.Begin(p.driver.shared)
	defer tx.Close()
	tx.AllowSilence(commandTimeout) // A large job takes long to send, and no other job waits for a new row.
	return tx.Commit(ctx, statements...)
}

func (p *publisher) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	return nil
}

// batchLen returns how many of the first messages make a batch. A large message is alone in its batch.
func batchLen(msgs []core.Message) int {
	size := 0
	for i, m := range msgs {
		size += len(m.Body)
		exceedsBytes := i > 0 && size > maxBatchBytes
		if i == maxBatch || exceedsBytes {
			return i
		}
	}
	return len(msgs)
}

func checkSize(body []byte) error {
	if len(body) > maxBody {
		return fmt.Errorf("%w: it has %d bytes, and the limit on PostgreSQL is %d", core.ErrTooLarge, len(body), maxBody)
	}
	return nil
}

func insertStatement(queue string, msgs []core.Message) pgsql.Statement {
	bodies, priorities, delays := columnsOf(msgs)
	if len(msgs) == 1 {
		return pgsql.Exec(insertJob, queue, bodies[0], priorities[0], delays[0])
	}
	return pgsql.Exec(insertJobs, queue, bodies, priorities, delays)
}

func columnsOf(msgs []core.Message) (bodies [][]byte, priorities []int16, delays []int64) {
	bodies = make([][]byte, len(msgs))
	priorities = make([]int16, len(msgs))
	delays = make([]int64, len(msgs))
	for i, m := range msgs {
		bodies[i] = m.Body
		if m.Body == nil { // it would be NULL
			bodies[i] = []byte{}
		}
		priorities[i] = levelOf(m.Priority)
		delays[i] = microseconds(m.Delay)
	}
	return bodies, priorities, delays
}

// microseconds rounds a delay up, so that no job is early.
func microseconds(delay time.Duration) int64 {
	if delay <= 0 {
		return 0
	}
	return (delay - 1).Microseconds() + 1
}
