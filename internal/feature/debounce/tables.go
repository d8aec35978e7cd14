package debounce

import (
	"context"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// burstRow is the state of one key. Sequence numbers are Unix microseconds on the store's clock, and 0
// means none.
type burstRow struct {
	Key       string `db:"key,key"`
	Issued    uint64 `db:"issued"`    // the highest number that a publisher was given
	Latest    uint64 `db:"latest"`    // the highest number that the broker is known to have
	LatestID  string `db:"latest_id"` // the id of the job with the number Latest
	Publish   uint64 `db:"publish"`   // identifies that job's publish
	First     uint64 `db:"first"`     // the number of the first job of its burst
	Ran       uint64 `db:"ran"`       // the highest number whose handler was called
	Succeeded uint64 `db:"succeeded"` // the highest number whose handler succeeded
	// Older and Newer ended a burst at its maximum wait, so later bursts do not supersede them. Older
	// keeps its job until that has run, so that a backlog cannot starve an endless burst. Newer is
	// replaced by each burst, so that a job that never arrives cannot either.
	Older uint64 `db:"older"`
	Newer uint64 `db:"newer"`
	// DueAt is the latest time at which a job of the key is due.
	DueAt     time.Time `db:"due_at"`
	ExpiresAt time.Time `db:"expires_at"`
}

var burstRows = table.New[burstRow]("consumer_debounce")

const (
	// A key lasts this long after its due time, depending on whether a job is waiting.
	keptWaiting, keptIdle = 7 * 24 * time.Hour, 24 * time.Hour
	// A job that arrives before one that was published this much earlier takes that one's place as
	// Older. The broker may have lost the earlier job, and the burst would then never get a run.
	overtakingMicros = 60e6
	// vacant, as Older, is overtaken by the next job that arrives.
	vacant = 1
)

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

// burst is a key in a transaction.
type burst struct {
	burstRow
	now    time.Time
	leases state.Keys
}

// applyEach calls rule with the burst of each item, in one transaction, and stores what has changed.
func applyEach[I, R any](ctx context.Context, s tables, items []I, keyOf func(I) string, rule func(*burst, int) R) ([]R, error) {
	if len(items) == 0 {
		return nil, nil
	}
	return state.Query(ctx, s.Store, func(tx *table.Tx) []R {
		leaseKeys := make([]string, len(items))
		for i, item := range items {
			leaseKeys[i] = keyOf(item) + leaseSuffix
			burstRows.Load(tx, burstRow{Key: keyOf(item)})
		}
		leases := state.LockKeys(tx, leaseKeys) // the lock of a lease also guards its burst
		results := make([]R, len(items))
		for i, item := range items {
			before, _ := burstRows.Get(tx, burstRow{Key: keyOf(item)})
			b := burst{burstRow: before, now: tx.Now(), leases: leases}
			results[i] = rule(&b, i)
			if b.burstRow != before {
				b.ExpiresAt = b.end()
				burstRows.Put(tx, b.burstRow)
			}
		}
		return results
	})
}

func (s tables) number(ctx context.Context, jobs []newJob) ([]numbered, error) {
	return applyEach(ctx, s, jobs, func(job newJob) string { return job.key }, func(b *burst, i int) numbered { return b.number(jobs[i]) })
}

func keyOfStored(job storedJob) string { return job.key }

func (s tables) confirm(ctx context.Context, jobs []storedJob) error {
	_, err := applyEach(ctx, s, jobs, keyOfStored, func(b *burst, i int) (none struct{}) {
		b.confirm(jobs[i])
		return none
	})
	return err
}

func (s tables) admit(ctx context.Context, jobs []storedJob, tokens []string) ([]verdict, error) {
	return applyEach(ctx, s, jobs, keyOfStored, func(b *burst, i int) verdict { return b.admit(jobs[i], tokens[i]) })
}

func (s tables) finish(ctx context.Context, ends []deliveryEnd) error {
	_, err := applyEach(ctx, s, ends, func(end deliveryEnd) string { return end.key }, func(b *burst, i int) (none struct{}) {
		b.finish(ends[i])
		return none
	})
	return err
}

func (b *burst) end() time.Time {
	from := later(b.DueAt, b.now)
	if b.Latest > b.Ran {
		return from.Add(keptWaiting)
	}
	return from.Add(keptIdle)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// running returns the number of the job that holds the lease.
func (b *burst) running() (sequence uint64, isRunning bool) {
	number, _, isRunning := strings.Cut(b.leases.LeaseOwner(b.Key+leaseSuffix), "/")
	return parseNumber(number), isRunning
}

func (b *burst) isOpen() bool {
	running, _ := b.running()
	return b.Latest > max(b.Ran, b.Newer, running)
}

// number does not end a burst during a run, so that all publishes until the end of that run give one
// later run.
func (b *burst) number(job newJob) numbered {
	wait := job.wait.Truncate(time.Microsecond)
	if job.maxWait > 0 && b.isOpen() {
		left := time.UnixMicro(int64(b.First)).Add(job.maxWait).Sub(b.now)
		_, isRunning := b.running()
		switch {
		case left > 0 || isRunning:
			wait = min(wait, max(left, 0))
		case b.Older == 0:
			b.Older = b.Newer
			b.Newer = b.Latest
		default:
			b.Newer = b.Latest
		}
	}
	b.Issued = max(uint64(b.now.UnixMicro()), b.Issued+1, b.Latest+1)
	b.DueAt = later(b.DueAt, b.now.Add(wait))
	return numbered{sequence: b.Issued, delay: wait}
}

func (b *burst) confirm(job storedJob) {
	if job.sequence <= b.Latest {
		return
	}
	if !b.isOpen() {
		b.First = job.sequence
	}
	b.Latest = job.sequence
	b.Publish = job.publish
	b.LatestID = job.id
}

func (b *burst) admit(job storedJob, token string) verdict {
	if job.sequence == 0 {
		return b.lease(0, token)
	}
	b.confirm(job) // the delivery shows that the broker has the job
	_, isRunning := b.running()
	if b.Older > 0 && job.sequence > b.Older+overtakingMicros && !isRunning {
		b.Older = job.sequence
	}
	isCopy := job.publish != 0 && job.publish == b.Publish
	// A republished job has lost its publishId, and may have the number of an earlier copy.
	mayBeCopy := job.publish == 0 && b.Publish != 0 && job.id == b.LatestID
	switch {
	case isCopy && b.Succeeded == b.Latest:
		return verdict{repeated: true}
	case isCopy:
		return b.lease(b.Latest, token)
	case mayBeCopy, job.sequence == b.Latest, job.sequence == b.Older, job.sequence == b.Newer:
		return b.lease(job.sequence, token)
	}
	return verdict{superseded: true, latestID: b.LatestID}
}

func (b *burst) lease(sequence uint64, token string) verdict {
	status := b.leases.Acquire(state.Claim{Key: b.Key + leaseSuffix, Owner: ownerOf(sequence, token)}, state.LeaseTime)
	if !status.Acquired {
		return verdict{inUse: true}
	}
	return verdict{sequence: sequence}
}

func (b *burst) finish(end deliveryEnd) {
	if end.owner != "" {
		b.leases.Free(state.Claim{Key: b.Key + leaseSuffix, Owner: end.owner})
	}
	if end.ending == endDropped {
		b.drop(end.sequence)
		return
	}
	if end.ending == endSucceeded {
		b.Succeeded = max(b.Succeeded, end.sequence)
	}
	b.Ran = max(b.Ran, end.sequence)
	if b.Older <= b.Ran {
		b.Older = 0
	}
	if b.Newer <= b.Ran {
		b.Newer = 0
	}
}

func (b *burst) drop(sequence uint64) {
	if sequence == b.Older || (sequence == b.Newer && b.Older == 0) {
		b.Older = vacant
	}
	if sequence == b.Latest && b.Older == vacant { // no job is left to take its place
		b.Older = 0
	}
}
