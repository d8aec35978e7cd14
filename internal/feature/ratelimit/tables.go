package ratelimit

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/table"
)

// bucket follows the generic cell rate algorithm (GCRA). Its times are Unix microseconds with a
// fraction, because an interval need not be a whole number of them.
type bucket struct {
	Key string `db:"key,key"`
	// NextStart is when the next job would start at an even pace.
	NextStart float64 `db:"next_start_us"`
	// NextReturn is the return time to propose to the next postponed job.
	NextReturn float64   `db:"next_return_us"`
	ExpiresAt  time.Time `db:"expires_at"`
}

var buckets = table.New[bucket]("consumer_rate_limits")

// tables is the store on PostgreSQL or in memory.
type tables struct{ *state.Store }

func (s tables) apply(ctx context.Context, requests []*request) error {
	if len(requests) == 0 {
		return nil
	}
	requests, err := s.takeAvailable(ctx, requests)
	if err != nil || len(requests) == 0 {
		return err
	}
	replies, err := state.Query(ctx, s.Store, func(tx *table.Tx) []request {
		tx.CommitAsync() // A bucket refills while a crashed server restarts.
		keys := make([]bucket, len(requests))
		for i, r := range requests {
			keys[i].Key = r.key
		}
		buckets.LockRows(tx, keys...)
		for _, r := range requests {
			if r.ranks != "" {
				buckets.Load(tx, bucket{Key: r.key + claimsSuffix})
			}
		}
		replies := make([]request, len(requests))
		for i, r := range requests {
			replies[i] = applyToRows(tx, *r)
		}
		return replies
	})
	for i, reply := range replies {
		*requests[i] = reply
	}
	return err
}

// applyToRows returns the request with its reply. The lock on the bucket covers its claims.
func applyToRows(tx *table.Tx, r request) request {
	now := float64(tx.Now().UnixMicro())
	claimsKey := r.key + claimsSuffix
	var before claims
	if r.ranks != "" {
		before = claimsIn(buckets.Get(tx, bucket{Key: claimsKey}))
	}
	b, _ := buckets.Get(tx, bucket{Key: r.key})
	reply := b.apply(r, before.countEligible(r.ranks, len(r.jobs)), now)
	buckets.Put(tx, b)
	if r.ranks == "" {
		return reply
	}
	after := before
	reply.wait = after.update(reply, r.interval, now)
	if after.ranks != "" {
		buckets.Put(tx, after.row(claimsKey))
	} else if before.ranks != "" {
		buckets.Delete(tx, bucket{Key: claimsKey})
	}
	return reply
}

// apply carries out a request for some of its jobs.
func (b *bucket) apply(r request, jobs int, now float64) request {
	if r.perWindow > 0 {
		return b.applyWindow(r, jobs, now)
	}
	count, interval, tolerance := float64(jobs), inMicros(r.interval), inMicros(r.tolerance)
	if b.NextStart < now || r.op == opReset {
		b.NextReturn = 0
	}
	if r.op == opRefund && r.receipt == b.receipt() {
		b.NextStart -= count * interval
	}
	b.NextStart = max(b.NextStart, now)
	granted := 0.0
	if r.op == opTake {
		available := math.Floor((now+tolerance-b.NextStart)/interval) + 1
		granted = max(min(count, available), 0)
		b.NextStart += granted * interval
	}

	next := max(b.NextStart-tolerance, now)
	if r.op == opPropose {
		last := next + inMicros(horizon)
		next = min(max(next, b.NextReturn), last)
		granted = min(count, math.Floor((last-next)/interval))
		b.NextReturn = next + granted*interval
	}
	b.ExpiresAt = time.UnixMicro(int64(b.NextStart)).Add(time.Second)
	return b.reply(r, int(granted), next-now)
}

// applyWindow is apply for a fixed window. Its row has the window's end in NextStart, and the number of
// granted tokens in NextReturn.
func (b *bucket) applyWindow(r request, jobs int, now float64) request {
	used := int(b.NextReturn)
	if r.op == opRefund && r.receipt == b.receipt() {
		used -= jobs
	}
	if b.NextStart <= now || used <= 0 {
		b.NextStart = now + inMicros(r.interval)
		used = 0
	}
	granted := 0
	if r.op == opTake {
		granted = max(min(jobs, r.perWindow-used), 0)
	}
	used += granted
	b.NextReturn = float64(used)
	b.ExpiresAt = time.UnixMicro(int64(b.NextStart)).Add(time.Second)
	if used < r.perWindow {
		return b.reply(r, granted, 0)
	}
	return b.reply(r, granted, b.NextStart-now)
}

func (b *bucket) reply(r request, granted int, waitMicros float64) request {
	r.granted = granted
	r.wait = time.Duration(math.Ceil(waitMicros)) * time.Microsecond
	r.receipt = b.receipt()
	return r
}

func (b *bucket) receipt() string { return strconv.FormatFloat(b.NextStart, 'f', 2, 64) }

func inMicros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
