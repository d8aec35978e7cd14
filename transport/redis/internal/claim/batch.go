package claim

import (
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// Redis hashes every byte of a string that enters a Lua script, which dominates its CPU
// time for large jobs. While jobs are large, a source claims them with LMOVE instead.
const (
	LargeBody     = 8 << 10 // settle.lua has the same threshold
	maxLargeBatch = 64
)

// stillEmptyFor is how long a source trusts that its queue is empty, and goes straight to BLMOVE. The engine's
// shortest pace is as long, so the jobs that arrive during a pace are still claimed together.
const stillEmptyFor = time.Millisecond

// claimBatch claims up to limit jobs in the way that suits the size of the last batch.
func (r *Receiver) claimBatch(limit int) (jobs []*core.Delivery, err error) {
	switch {
	case r.turns != nil && r.turns.isExhausted:
		return nil, nil
	case r.turns != nil:
		return r.claimTurns(limit)
	case time.Since(r.emptyAt) < stillEmptyFor:
		return nil, nil
	}
	if r.meanBodySize >= LargeBody && !r.noLMove {
		jobs, err = r.claimLarge(min(limit, maxLargeBatch, max(script.MaxBatchBytes/r.meanBodySize, 1)))
	}
	if err == nil && len(jobs) == 0 { // unlike LMOVE, the script also works when memory is full
		jobs, err = r.Claim(limit)
	}
	if len(jobs) > 0 {
		total := slicex.Sum(jobs, func(job *core.Delivery) int { return len(job.Body) })
		r.meanBodySize = total / len(jobs)
	}
	return jobs, err
}

// Claim claims up to limit jobs with one script. It does not wait for jobs.
func (r *Receiver) Claim(limit int) ([]*core.Delivery, error) {
	if r.turns != nil {
		return r.claimTurns(limit)
	}
	c, k, op := r.consumer, r.q.Keys, "claim from "+r.q.Keys.Ready
	if err := fault.At(fault.RedisClaimAsked); err != nil {
		return nil, r.q.Wrap(op, err)
	}
	keys := append([]string{k.Leases, c.Processing, k.Crashes}, k.Lists...)
	ctx := r.ctx
	if !r.claimed { // all sources of a host make their first claim at once
		ctx = broker.InBackground(ctx, broker.Patience)
		r.claimed = true
	}
	result, err := script.Claim.Run(ctx, r.q.Client(), keys, c.ID, min(limit, script.MaxBatch)).Result()
	if err == nil {
		err = fault.At(fault.RedisClaimed)
	}
	if err != nil {
		r.uncertain = r.uncertain || !broker.IsReply(err)
		return nil, r.q.Wrap(op, err)
	}
	reply, leased := result.([]any)
	if !leased {
		r.leases.MarkLost(c)
	}
	if len(reply) == 0 {
		return nil, nil
	}
	bodies, crashCounts, perList := reply[0].([]any), reply[1].([]any), reply[2].([]any)
	jobs := make([]*core.Delivery, 0, len(bodies))
	for list, n := range perList {
		for range n.(int64) {
			i, crashes := len(jobs), int64(0)
			if i < len(crashCounts) {
				crashes, _ = crashCounts[i].(int64)
			}
			jobs = append(jobs, c.Deliver(bodies[i], int(crashes), list+1))
		}
	}
	return jobs, nil
}

// planMoves returns the index of the ready list of each of the next jobs, in priority
// order. The plan is empty if the lease is lost.
func (r *Receiver) planMoves(limit int) (plan []int, err error) {
	pipe := r.q.Client().Pipeline()
	pipe.ZScore(r.ctx, r.q.Keys.Leases, r.consumer.ID)
	lengths := make([]*goredis.IntCmd, len(r.q.Keys.Lists))
	for i, list := range r.q.Keys.Lists {
		lengths[i] = pipe.LLen(r.ctx, list)
	}
	if _, err := pipe.Exec(r.ctx); broker.IsReply(err) {
		return nil, nil // the claim script finds the cause
	} else if err != nil {
		return nil, err
	}
	for i, length := range lengths {
		for range min(length.Val(), int64(limit-len(plan))) {
			plan = append(plan, i)
		}
	}
	return plan, nil
}

// claimLarge claims jobs with a pipeline of LMOVE. It guards the lease as blockingMove does.
func (r *Receiver) claimLarge(limit int) ([]*core.Delivery, error) {
	c, k, op := r.consumer, r.q.Keys, "claim from "+r.q.Keys.Ready
	plan, err := r.planMoves(limit)
	if len(plan) == 0 {
		return nil, r.q.Wrap(op, err)
	}
	pipe, moves := r.q.Client().Pipeline(), make([]*goredis.StringCmd, len(plan))
	pipe.SAdd(r.ctx, k.Members, c.ID)
	for i, list := range plan {
		moves[i] = pipe.LMove(r.ctx, k.Lists[list], c.Processing, "RIGHT", "LEFT")
	}
	crashes, leased := pipe.Exists(r.ctx, k.Crashes), pipe.ZScore(r.ctx, k.Leases, c.ID)
	_, _ = pipe.Exec(r.ctx) // a connection error reaches the last command too
	switch err := leased.Err(); {
	case err == goredis.Nil:
		r.leases.MarkLost(c) // Manager.Reclaim requeues the moved jobs
		return nil, nil
	case err != nil:
		r.uncertain = true
		c.AbandonMove()
		return nil, r.q.Wrap(op, err)
	}
	r.noLMove = broker.IsUnavailableCommand(moves[0].Err())
	var bodies []any
	var lists []int
	for i, move := range moves {
		if move.Err() == nil {
			bodies, lists = append(bodies, move.Val()), append(lists, plan[i]+1)
		}
	}
	return r.deliver(bodies, lists, crashes.Err() != nil || crashes.Val() > 0)
}
