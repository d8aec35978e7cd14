package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

var _ transport.Drainer = (*Driver)(nil)

// drainProcess is the process name in the consumer id of a drain. A configured process
// cannot have this name.
const drainProcess = "(move)"

// maxDrainDelay caps scores such as +inf, which would overflow a time.Duration.
const maxDrainDelay = 200 * 365 * 24 * time.Hour

// Drain implements transport.Drainer. It claims ready jobs like a consumer, so workers
// may keep running. It also drains the priority lists that b does not read.
func (d *Driver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) (err error) {
	_, k, err := d.resolve(b)
	if err != nil {
		return err
	}
	unread, err := countUnread(ctx, d.of(&k), &k)
	if err != nil {
		return d.fault("count the jobs of "+b.Queue, err)
	}
	if b.Process = drainProcess; len(unread) > 0 {
		b.Priority = core.PriorityLevels
	}
	s, err := d.register(ctx, b, noNotices{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close(context.WithoutCancel(ctx))) }()
	run := &drain{source: s, store: store, page: firstPage}
	if err := run.requeueAbandoned(ctx); err != nil {
		return err
	}
	for left := cmp.Or(limit, math.MaxInt); left > 0 && ctx.Err() == nil; {
		n, err := run.ready(left)
		if err == nil && n == 0 {
			n, err = run.delayed(ctx, left)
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
	page  int // delayed jobs to read next
}

// requeueAbandoned requeues the batch of an earlier drain without waiting for its lease,
// which stops that drain if it still runs, and the jobs of crashed workers.
func (d *drain) requeueAbandoned(ctx context.Context) error {
	ids, err := d.client().SMembers(ctx, d.keys.members).Result()
	for _, id := range ids {
		if id == d.current.id || !strings.HasPrefix(id, drainProcess) || !d.keys.isKin(id) {
			continue
		}
		for left := 1; left > 0 && err == nil; {
			_, left, err = d.giveBack(ctx, id, "1")
		}
	}
	if err != nil {
		return d.driver.fault("requeue the jobs of an interrupted move", err)
	}
	return d.sweep()
}

// ready moves one batch of ready jobs and returns its size.
func (d *drain) ready(limit int) (int, error) {
	claimed, err := d.claim(d.current, limit)
	if err != nil || len(claimed) == 0 {
		return 0, d.explain(err)
	}
	jobs, batch := make([]transport.StoredJob, len(claimed)), make([]core.Settlement, len(claimed))
	for i, job := range claimed {
		jobs[i].Body = d.keys.withListPriority(job.Body, job.Native.(*delivery).list)
		batch[i] = core.Settlement{D: job, Verdict: core.VerdictDone}
	}
	if err := d.store(jobs); err != nil {
		return 0, err
	}
	d.settleBatch(batch, func(_ int, failed error) { err = cmp.Or(err, failed) })
	return len(jobs), d.explain(err)
}

// explain replaces err, which may be nil, if the drain has lost its lease.
func (d *drain) explain(err error) error {
	if d.current.gone() {
		return fmt.Errorf("queue %s: another move started, or this one stalled for longer than redis.lease", d.binding.Queue)
	}
	return err
}

// delayed moves one batch of delayed jobs and returns its size. The jobs stay in the set
// until they are stored, so a running worker may also run one that falls due meanwhile.
func (d *drain) delayed(ctx context.Context, limit int) (int, error) {
	entries, err := d.client().ZRangeWithScores(ctx, d.keys.delay, 0, int64(min(d.page, limit)-1)).Result()
	if err != nil || len(entries) == 0 {
		return 0, d.driver.fault("read "+d.keys.delay, err)
	}
	serverNow, now, size := d.clock.millis(), time.Now(), 1
	jobs, members := make([]transport.StoredJob, len(entries)), make([]any, len(entries))
	for i, entry := range entries {
		nanos := (entry.Score*float64(d.keys.unit) - float64(serverNow)*1e3) * 1e3
		delay := time.Duration(min(max(nanos, 0), float64(maxDrainDelay)))
		jobs[i] = transport.StoredJob{Body: []byte(entry.Member.(string)), Due: now.Add(delay)}
		members[i] = entry.Member
		size += len(jobs[i].Body)
	}
	d.page = max(min(deadPageBytes/(size/len(jobs)+1), 8*len(jobs), maxClaim), 1)
	if err := d.store(jobs); err != nil {
		return 0, err
	}
	err = d.client().ZRem(context.WithoutCancel(ctx), d.keys.delay, members...).Err()
	return len(jobs), d.driver.fault("remove moved jobs from "+d.keys.delay, err)
}

// noNotices discards the notices of a source that has no engine.
type noNotices struct{}

func (noNotices) State(core.Status)                               {}
func (noNotices) Event(*core.Event)                               {}
func (noNotices) Revoking([]core.Lane, time.Time) <-chan struct{} { return nil }
