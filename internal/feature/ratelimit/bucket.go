package ratelimit

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// A bucket follows the generic cell rate algorithm (GCRA). It stores two times in microseconds:
// the next start at an even pace, and the next return time to propose to a postponed job. Turns
// are granted only for now and a proposal reserves nothing, so a job that never starts cannot
// use up the rate.
//
// The script's arguments are an operation, a number of jobs, the interval between starts, how
// far starts may run ahead of that pace, and a receipt. It replies "granted wait receipt".
const (
	opTake    = "take"    // grant up to n turns; wait is the time until the next one
	opRefund  = "refund"  // return n turns, unless others were granted since the receipt
	opPropose = "propose" // grant up to n return times, one interval apart; wait is the first
	opReset   = "reset"   // forget the proposals
)

// horizon bounds how far a return time lies beyond the next turn. After this time, a purged
// backlog or a raised limit delays no job.
const horizon = 15 * time.Minute

var bucketScript = state.NewScript(`
local op, n, interval, tolerance, receipt = ...
n, interval, tolerance = tonumber(n), tonumber(interval), tonumber(tolerance)
local stored, proposal = (redis.call('GET', key) or '0 0'):match('(%S+) (%S+)')
local start, granted, at = tonumber(stored), 0, nil
proposal = tonumber(proposal)
if start < now() or op == 'reset' then proposal = 0 end
if op == 'refund' and stored == receipt then start = start - n * interval end
start = math.max(start, now())
if op == 'take' then
  granted = math.max(math.min(n, math.floor((now() + tolerance - start) / interval) + 1), 0)
  start = start + granted * interval
end
at = math.max(start - tolerance, now())
if op == 'propose' then
  local last = at + ` + strconv.FormatInt(horizon.Microseconds(), 10) + `
  at = math.min(math.max(at, proposal), last)
  granted = math.min(n, math.floor((last - at) / interval))
  proposal = at + granted * interval
end
set(key, string.format('%.2f %.2f', start, proposal), 'PX', string.format('%.0f', (start - now()) / 1000 + 1000))
return string.format('%.0f %.0f %.2f', granted, math.ceil(at - now()), start)`)

func number(text string) float64 {
	n, _ := strconv.ParseFloat(text, 64)
	return n
}

func micros(d time.Duration) string { return strconv.FormatFloat(float64(d)/1e3, 'f', -1, 64) }

// request is one operation on a bucket, with its reply.
type request struct {
	op, key, receipt string
	jobs             []int // positions in the batch

	granted int
	wait    time.Duration
}

// run applies requests in one round trip.
func (l *limiter) run(ctx context.Context, requests []*request) error {
	calls, interval, tolerance := make([]state.Call, len(requests)), micros(l.interval), micros(l.tolerance)
	for i, r := range requests {
		calls[i] = state.Call{Key: r.key, Args: []string{r.op, strconv.Itoa(len(r.jobs)), interval, tolerance, r.receipt}}
	}
	replies, err := l.store.Run(ctx, bucketScript, calls...)
	for i, reply := range replies {
		r, fields := requests[i], strings.Fields(reply)
		r.granted, r.wait, r.receipt = int(number(fields[0])), time.Duration(number(fields[1]))*time.Microsecond, fields[2]
	}
	return err
}
