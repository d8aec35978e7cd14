package jobtable

import (
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
)

// MaxBody leaves room below PostgreSQL's limit of 1 GB for a value, which also applies to the hexadecimal
// form in a dump.
const MaxBody = 256 << 20

// MaxSmallBody is the size up to which a job takes little time to send.
const MaxSmallBody = 64 << 10

const insertJobs = `INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
	SELECT $1, body, priority, clock_timestamp() + delay * interval '1 microsecond', false, true
	FROM unnest($2::bytea[], $3::smallint[], $4::bigint[]) AS job (body, priority, delay)`

// insertJob has no arrays, which for one row cost more than the insert.
var insertJob = pgsql.NewCarrier(`INSERT INTO {schema}.consumer_jobs (queue, body, priority, due_at, direct, reviewed)
	SELECT $1::text, $2::bytea, $3::smallint, clock_timestamp() + $4::bigint * interval '1 microsecond', false, true WHERE {settings}`, 4)

// BatchLen returns how many of the first messages make a batch. A large message is alone in its batch.
func BatchLen(msgs []core.Message) int {
	size := 0
	for i, m := range msgs {
		size += len(m.Body)
		exceedsBytes := i > 0 && size > broker.MaxBatchBytes
		if i == broker.MaxBatch || exceedsBytes {
			return i
		}
	}
	return len(msgs)
}

// CheckSize refuses a body of more than MaxBody bytes.
func CheckSize(body []byte) error {
	if len(body) > MaxBody {
		return fmt.Errorf("%w: it has %d bytes, and the limit on PostgreSQL is %d", core.ErrTooLarge, len(body), MaxBody)
	}
	return nil
}

// InsertStatement adds messages to a queue without filing them under keys.
func InsertStatement(queue string, msgs []core.Message) pgsql.Statement {
	bodies, priorities, delays := ColumnsOf(msgs)
	// A large job takes long to send, so the silence that its transaction may keep must be set before.
	if len(msgs) == 1 && len(bodies[0]) <= MaxSmallBody {
		return insertJob.Exec(queue, bodies[0], priorities[0], delays[0])
	}
	return pgsql.Exec(insertJobs, queue, bodies, priorities, delays)
}

// ColumnsOf returns the values of an insert, with the delays in microseconds.
func ColumnsOf(msgs []core.Message) (bodies [][]byte, priorities []int16, delays []int64) {
	bodies = make([][]byte, len(msgs))
	priorities = make([]int16, len(msgs))
	delays = make([]int64, len(msgs))
	for i, m := range msgs {
		bodies[i] = m.Body
		if m.Body == nil { // it would be NULL
			bodies[i] = []byte{}
		}
		priorities[i] = LevelOf(m.Priority)
		delays[i] = broker.Microseconds(m.Delay)
	}
	return bodies, priorities, delays
}
