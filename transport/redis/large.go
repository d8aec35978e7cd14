package redis

import (
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
)

// Redis hashes every byte of a string that enters a Lua script, which dominates its CPU
// time for large jobs. While jobs are large, a source claims them with LMOVE instead.
const (
	largeBody          = 8 << 10 // settle.lua has the same threshold
	maxLargeClaim      = 64
	maxLargeClaimBytes = 8 << 20
)

// claimBatch claims up to limit jobs in the way that suits the size of the last batch.
func (s *source) claimBatch(c *consumer, limit int) (jobs []*core.Delivery, err error) {
	if s.bodySize >= largeBody && !s.noLMove {
		jobs, err = s.claimLarge(c, min(limit, maxLargeClaim, max(maxLargeClaimBytes/s.bodySize, 1)))
	}
	if err == nil && len(jobs) == 0 { // unlike LMOVE, the script also works when memory is full
		jobs, err = s.claim(c, limit)
	}
	if len(jobs) > 0 {
		total := 0
		for _, job := range jobs {
			total += len(job.Body)
		}
		s.bodySize = total / len(jobs)
	}
	return jobs, err
}

// planMoves returns the index of the ready list of each of the next jobs, in priority
// order. The plan is empty if the lease is lost.
func (s *source) planMoves(c *consumer, limit int) ([]int, error) {
	pipe := s.client().Pipeline()
	pipe.ZScore(s.life, s.keys.consumers, c.id)
	lengths := make([]*goredis.IntCmd, len(s.keys.lists))
	for i, list := range s.keys.lists {
		lengths[i] = pipe.LLen(s.life, list)
	}
	if _, err := pipe.Exec(s.life); isReply(err) {
		return nil, nil // the claim script finds the cause
	} else if err != nil {
		return nil, err
	}
	var plan []int
	for i, length := range lengths {
		for range min(length.Val(), int64(limit-len(plan))) {
			plan = append(plan, i)
		}
	}
	return plan, nil
}

// claimLarge claims jobs with a pipeline of LMOVE. Like BLMOVE in await, LMOVE cannot
// check the lease, so the pipeline adds the consumer to members first and checks last.
func (s *source) claimLarge(c *consumer, limit int) ([]*core.Delivery, error) {
	doing := "claim from " + s.keys.ready
	plan, err := s.planMoves(c, limit)
	if len(plan) == 0 {
		return nil, s.driver.failure(doing, err)
	}
	pipe, moves := s.client().Pipeline(), make([]*goredis.StringCmd, len(plan))
	pipe.SAdd(s.life, s.keys.members, c.id)
	for i, list := range plan {
		moves[i] = pipe.LMove(s.life, s.keys.lists[list], c.processing, "RIGHT", "LEFT")
	}
	marked := pipe.Exists(s.life, s.keys.found)
	lease := pipe.ZScore(s.life, s.keys.consumers, c.id)
	_, _ = pipe.Exec(s.life) // a connection error reaches the last command too
	switch err := lease.Err(); {
	case err == goredis.Nil:
		s.lose(c) // a sweep requeues the moved jobs
		return nil, nil
	case err != nil:
		c.doubt, c.strayed = true, time.Now()
		return nil, s.driver.failure(doing, err)
	}
	s.noLMove = isUnavailableCommand(moves[0].Err())
	var bodies []any
	var lists []int
	for i, move := range moves {
		if move.Err() == nil {
			bodies, lists = append(bodies, move.Val()), append(lists, plan[i]+1)
		}
	}
	return s.deliverMoved(c, bodies, lists, marked)
}

// deliverMoved makes deliveries of bodies that were moved outside a script. lists has the
// number of each one's ready list, and marked tells whether any job has a crash count.
func (s *source) deliverMoved(c *consumer, bodies []any, lists []int, marked *goredis.IntCmd) (jobs []*core.Delivery, err error) {
	found := make([]int, len(bodies))
	if marked.Err() != nil || marked.Val() > 0 {
		if found, err = s.marks(bodies); err != nil {
			c.doubt = true
			return nil, err
		}
	}
	for i, body := range bodies {
		jobs = append(jobs, c.take(body, found[i], lists[i]))
	}
	return jobs, nil
}
