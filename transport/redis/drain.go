package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/redis/internal/claim"
	"github.com/goconsumer/consumer/transport/redis/internal/deadlist"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

var _ transport.Drainer = (*Driver)(nil)

// drainProcess is the process name in the consumer id of a drain. A configured process
// cannot have this name. keys.lua has it too.
const drainProcess = "(move)"

// maxDrainDelay caps scores such as +inf, which would overflow a time.Duration.
const maxDrainDelay = 200 * 365 * 24 * time.Hour

// Drain implements transport.Drainer. It claims ready jobs like a consumer, so workers
// may keep running. It also drains the priority lists that b does not read.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) (err error) {
	q, options, err := d.resolve(b)
	if err != nil {
		return err
	}
	unread, err := q.CountUnread(ctx)
	if err != nil {
		return err
	}
	b.Process = drainProcess
	if len(unread) > 0 {
		b.Priority = core.PriorityLevels
	}
	if !q.Keys.Keyed && hasFiledJobs(ctx, q) {
		b.FairBy = "type" // Any key will do for the jobs of the ready lists.
	}
	s, _, err := d.register(ctx, b, noNotices{})
	if err != nil {
		return err
	}
	s.startReceiver(claim.Config{}) // a drain never blocks
	defer func() { err = errors.Join(err, s.Close(context.WithoutCancel(ctx))) }()
	run := &drain{source: s, store: store, reservation: options.Lease, nextPageSize: deadlist.FirstPageSize}
	if err := run.requeueAbandoned(ctx); err != nil {
		return err
	}
	for left := cmp.Or(limit, math.MaxInt); left > 0 && ctx.Err() == nil; {
		n, err := run.ready(ctx, left)
		if err == nil && n == 0 {
			n, err = run.delayed(ctx, q.Keys.Delay, left)
		}
		if err == nil && n == 0 && q.Keys.SharedDelay != "" {
			n, err = run.delayed(ctx, q.Keys.SharedDelay, left)
		}
		if err != nil || n == 0 {
			return err
		}
		left -= n
	}
	return ctx.Err()
}

// drain is one call of Drain.
type drain struct {
	*source
	store func([]transport.StoredJob) error
	// nextPageSize is how many delayed jobs the next batch reads.
	nextPageSize int
	// others counts the first members of the shared delay set, which are jobs of other queues.
	others int
	// reservation is how long a delayed job stays out of the workers' reach after the drain has died.
	reservation time.Duration
}

// handOver stores a batch, and deletes a library's records of it. The messages leave last, because one without a
// record still runs, whereas a record without a message keeps its id from being added.
func (d *drain) handOver(ctx context.Context, jobs []transport.StoredJob) error {
	refusal := d.store(jobs)
	bodyOf := func(job transport.StoredJob) []byte { return job.Body }
	err := library.Forget(context.WithoutCancel(ctx), d.queue, brokerops.StoredOf(jobs, refusal), bodyOf)
	return cmp.Or(err, refusal)
}

// requeueAbandoned requeues the batch of an earlier drain without waiting for its lease,
// which stops that drain if it still runs, and the jobs of crashed workers.
func (d *drain) requeueAbandoned(ctx context.Context) error {
	ids, err := d.queue.Client().SMembers(ctx, d.queue.Keys.Members).Result()
	for _, id := range ids {
		if id == d.leases.Current().ID || !strings.HasPrefix(id, drainProcess) || !d.queue.Keys.SharesReadyList(id) {
			continue
		}
		for left := 1; left > 0 && err == nil; {
			_, left, err = d.leases.Requeue(ctx, id, lease.Stopped, 0)
		}
	}
	if err != nil {
		return d.queue.WrapSetup("requeue the jobs of an interrupted move", err)
	}
	return d.leases.Reclaim(context.WithoutCancel(ctx))
}

// ready moves one batch of ready jobs and returns its size.
func (d *drain) ready(ctx context.Context, limit int) (int, error) {
	claimed, err := d.claim(ctx, limit)
	if err != nil || len(claimed) == 0 {
		return 0, d.explain(err)
	}
	jobs, batch := make([]transport.StoredJob, len(claimed)), make([]core.Settlement, len(claimed))
	for i, job := range claimed {
		jobs[i].Body = d.queue.Keys.WithListPriority(job.Body, job.Native.(*lease.Delivery).List)
		jobs[i].Foreign = job.Foreign
		jobs[i].Returned = job.Found.N > 0
		batch[i] = core.Settlement{D: job, Verdict: core.VerdictDone}
	}
	refusal := d.handOver(ctx, jobs)
	batch = brokerops.StoredOf(batch, refusal)
	if len(batch) == 0 {
		return 0, refusal
	}
	results := make(chan error, len(batch))
	d.Settle(batch, func(_ int, err error) { results <- err })
	for range batch {
		err = cmp.Or(err, <-results)
	}
	return len(jobs), errors.Join(refusal, d.explain(err))
}

// claim files the jobs of a keyed queue's ready lists when no others are left.
func (d *drain) claim(ctx context.Context, limit int) ([]*core.Delivery, error) {
	for {
		claimed, err := d.Claim(limit)
		if err != nil || len(claimed) > 0 || !d.queue.Keys.Keyed {
			return claimed, err
		}
		if d.HasMetGap() {
			continue
		}
		filed, err := claim.FileNext(ctx, d.queue)
		if !claim.IsOvertaken(err) && (err != nil || filed == 0) {
			return nil, err
		}
	}
}

// explain replaces err, which may be nil, if the drain has lost its lease.
func (d *drain) explain(err error) error {
	if d.leases.Current().IsLost() {
		return fmt.Errorf("queue %s: another move started, or this one stalled for longer than redis.lease", d.queue.Binding.Queue)
	}
	return err
}

// delayed moves one batch of delayed jobs and returns its size. The jobs stay in the set until they are stored.
func (d *drain) delayed(ctx context.Context, set string, limit int) (int, error) {
	entries, err := d.reserveDelayed(ctx, set, min(d.nextPageSize, limit))
	if err != nil || len(entries) == 0 {
		return 0, d.queue.WrapSetup("read "+set, err)
	}
	k := d.queue.Keys
	serverNow, now, size := d.leases.Clock.Millis(), time.Now(), 0
	jobs, members := make([]transport.StoredJob, len(entries)), make([]any, len(entries))
	for i, entry := range entries {
		nanos := (k.DueMicros(entry.Score) - float64(serverNow)*1e3) * 1e3
		delay := time.Duration(min(max(nanos, 0), float64(maxDrainDelay)))
		jobs[i] = transport.StoredJob{Body: []byte(entry.Member.(string)), Due: now.Add(delay)}
		jobs[i].Foreign = set == k.SharedDelay && k.IsForeign(k.ReadyNumber())
		members[i] = entry.Member
		size += len(jobs[i].Body)
	}
	d.nextPageSize = min(deadlist.NextPageSize(len(jobs), size), script.MaxBatch)
	stopRenewing := d.keepReserved(ctx, set, entries)
	refusal := d.handOver(ctx, jobs)
	stopRenewing()
	if refusal != nil {
		defer d.unreserve(ctx, set, entries)
	}
	members = brokerops.StoredOf(members, refusal)
	if len(members) == 0 {
		return 0, refusal
	}
	err = d.queue.Client().ZRem(context.WithoutCancel(ctx), set, members...).Err()
	return len(jobs), errors.Join(refusal, d.queue.WrapSetup("remove moved jobs from "+set, err))
}

// readDelayed returns up to n of the queue's jobs in a delay set.
func (d *drain) readDelayed(ctx context.Context, set string, n int) ([]goredis.Z, error) {
	k, client := d.queue.Keys, d.queue.Client()
	if set == k.Delay {
		return client.ZRangeWithScores(ctx, set, 0, int64(n-1)).Result()
	}
	for {
		page, err := client.ZRangeWithScores(ctx, set, int64(d.others), int64(d.others+n-1)).Result()
		read := len(page)
		page = slices.DeleteFunc(page, func(entry goredis.Z) bool { return !k.OwnsShared([]byte(entry.Member.(string))) })
		d.others += read - len(page)
		if err != nil || len(page) > 0 || read == 0 {
			return page, err
		}
	}
}

// noNotices discards the notices of a source that has no engine.
type noNotices struct{}

func (noNotices) State(core.Status)                               {}
func (noNotices) Event(*core.Event)                               {}
func (noNotices) Revoking([]core.Lane, time.Time) <-chan struct{} { return nil }
