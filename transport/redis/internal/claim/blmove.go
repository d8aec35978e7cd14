package claim

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/lease"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// waitForJob blocks until it has claimed a job from the normal list. It returns none if a
// priority list may have a job, the lease is lost or Receive has to return.
func (r *Receiver) waitForJob(ctx context.Context) (jobs []*core.Delivery, err error) {
	if r.turns != nil {
		r.waitForTurn(ctx)
		return nil, nil
	}
	for err == nil && len(jobs) == 0 && !r.consumer.IsLost() && r.active(ctx) {
		var priorityJob atomic.Bool
		jobs, err = r.blockingMove(ctx, &priorityJob)
		if err != nil || len(jobs) > 0 || priorityJob.Load() {
			break
		}
		jobs, err = r.reconcile(ctx)
	}
	return jobs, err
}

// expectedWait assumes that a queue stays idle, or busy.
func (r *Receiver) expectedWait(timeout time.Duration) time.Duration {
	if r.idle {
		return timeout
	}
	return 0
}

// awaitInterruption returns when a BLMOVE of c has to end.
func (r *Receiver) awaitInterruption(ctx context.Context, c *lease.Consumer, priorityJob *atomic.Bool) {
	changed := r.watcher.changed
	var delayEnded <-chan time.Time
	for {
		select {
		case <-changed:
			priorityJob.Store(true)
			changed = nil
			delayEnded = time.After(r.leases.WakeOrder.ClaimDelay())
			continue
		case <-delayEnded:
		case <-c.Lost():
		case <-r.fetching.Done():
		case <-ctx.Done():
		}
		return
	}
}

// blockingMove runs one BLMOVE. It sets priorityJob if a priority list may have a job.
//
// BLMOVE cannot check the lease, so it can move a job for a consumer that has lost it:
//
//  1. This process is suspended for longer than its lease.
//  2. Another worker recovers the consumer and later unregisters it.
//  3. This process resumes, and BLMOVE moves a job to the old processing list.
//
// The pipeline adds the id to the members set before the BLMOVE, so Manager.Reclaim finds that list and
// requeues the job. It checks the lease after the BLMOVE, so this process does not run the job.
func (r *Receiver) blockingMove(ctx context.Context, priorityJob *atomic.Bool) ([]*core.Delivery, error) {
	c, k, op := r.consumer, r.q.Keys, "wait for "+r.q.Keys.Ready
	r.emptyAt = time.Time{}
	err := fault.At(fault.RedisMoveAsked)
	if err != nil {
		return nil, r.q.Wrap(op, err)
	}
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	var watching sync.WaitGroup
	watching.Go(func() {
		r.awaitInterruption(ctx, c, priorityJob)
		interrupt()
	})

	var move *goredis.Cmd
	var after aftermath
	var leaseIsLost func() bool
	replied := r.conn.Do(ctx.Done(), func(client *goredis.Client) {
		var found bool
		found, err = r.watcher.hasJobs(r.ctx, client)
		if found || err != nil {
			priorityJob.Store(found)
			return
		}
		timeout := r.watcher.timeout(r.config)
		pipe := client.Pipeline()
		pipe.SAdd(r.ctx, k.Members, c.ID)
		move = pipe.Do(r.ctx, "BLMOVE", k.Ready, c.Processing, "RIGHT", "LEFT", broker.Seconds(timeout))
		after = r.readAftermath(pipe)
		leaseIsLost = r.leases.CheckAfterWait(r.ctx, pipe, c, r.expectedWait(timeout))
		_, _ = pipe.Exec(r.ctx)
	})
	if move != nil {
		r.idle = move.Err() == goredis.Nil
		if leaseIsLost() {
			r.leases.MarkLost(c)
		}
		err = move.Err()
		if err == nil {
			err = fault.At(fault.RedisMoved)
		}
		if err != nil && !broker.IsReply(err) {
			r.uncertain = true
			c.AbandonMove()
		}
	}
	switch {
	case err == goredis.Nil || goredis.HasErrorPrefix(err, "UNBLOCKED"):
		return nil, nil
	case goredis.HasErrorPrefix(err, "MOVED ") && r.q.IsOnCluster():
		return nil, nil // the next call dials the node that the reply names
	case err != nil && !replied:
		return nil, nil // Do caused the error by closing the connection
	case err != nil || move == nil:
		return nil, r.q.Wrap(op, err)
	}
	if c.IsLost() {
		return nil, nil // Manager.Reclaim requeues the job
	}
	if len(r.watcher.lists) > 0 {
		interrupt()
		watching.Wait()
	}
	if priorityJob.Load() || len(r.watcher.changed) > 0 {
		priorityJob.Store(true)
		isKept, err := r.giveWay(move.Val())
		if !isKept {
			return nil, r.q.Wrap(op, err)
		}
	} else if !after.mayHaveJobs() {
		r.emptyAt = time.Now()
	}
	return r.deliver([]any{move.Val()}, []int{k.ReadyNumber()}, after.mayHaveCrashes())
}

// aftermath tells what exists after a BLMOVE.
type aftermath struct{ exists *goredis.IntCmd }

// readAftermath needs only one command, because EXISTS counts a key as often as it is named: the
// normal list adds 1 to the reply, and the crash counts add 2.
func (r *Receiver) readAftermath(pipe goredis.Pipeliner) aftermath {
	k := r.q.Keys
	return aftermath{exists: pipe.Exists(r.ctx, k.Ready, k.Crashes, k.Crashes)}
}

func (a aftermath) mayHaveJobs() bool    { return a.exists.Err() != nil || a.exists.Val()%2 == 1 }
func (a aftermath) mayHaveCrashes() bool { return a.exists.Err() != nil || a.exists.Val() >= 2 }

// giveWay keeps a normal job from overtaking a priority job that this source was leaving to the preferred sources.
func (r *Receiver) giveWay(body any) (isKept bool, err error) {
	k := r.q.Keys
	higher := k.Lists[:k.ReadyNumber()-1]
	if len(higher) == 0 {
		return true, nil
	}
	keys := append([]string{r.consumer.Processing, k.Ready}, higher...)
	isKept, err = script.GiveWay.Run(r.ctx, r.q.Client(), keys, body).Bool()
	if err != nil {
		r.uncertain = true
	}
	return isKept, err
}
