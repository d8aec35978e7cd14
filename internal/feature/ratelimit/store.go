package ratelimit

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// store keeps the buckets. Tokens are granted only for now and a proposal reserves nothing, so a job
// that never starts cannot use up the rate.
type store interface {
	// apply carries out each request atomically, and fills in its reply. All have a fixed window, or none.
	apply(ctx context.Context, requests []*request) error
	Probe(ctx context.Context) error
}

func storeOn(shared *state.Store) store {
	if shared.HasTables() {
		return tables{shared}
	}
	return scripts{shared}
}

// pace is the interval between starts, and how far starts may run ahead of it.
type pace struct {
	interval, tolerance time.Duration
	// perWindow, unless it is 0, is the number of starts in a fixed window whose length is interval.
	perWindow int
}

// The operations on a bucket, for n jobs.
const (
	opTake    = "take"    // grant up to n tokens; wait is the time until the next one
	opRefund  = "refund"  // return n tokens, unless others were granted since the receipt
	opPropose = "propose" // grant up to n return times, one interval apart; wait is the first
	opReset   = "reset"   // forget the proposals
)

// horizon bounds how far a return time lies beyond the next token. After this time, a purged
// backlog or a raised limit delays no job.
const horizon = 15 * time.Minute

// request is one operation on a bucket, with its reply.
type request struct {
	pace
	op, key, receipt string
	label            string // the key as the jobs have it
	jobs             []int  // positions in the batch
	// ranks has a digit for each job of a take, in ascending order. It is empty for a process without priorities.
	ranks string

	granted int
	wait    time.Duration
}
