package brokerops

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport"
)

// Inserter is implemented by drivers whose queues are tables, into which applications insert jobs in
// their own transactions. No publish interceptor has seen such a job, so hosts review it afterwards.
type Inserter interface {
	// Join does not connect.
	Join(Tx) Transaction
	// CarryOut passes a bounded batch of the oldest requests to apply, concurrently. It deletes those for which apply
	// returns nil, and returns their number. Several hosts may get the same request.
	CarryOut(ctx context.Context, filter RequestFilter, apply func(Request) error) (int, error)
	// Unreviewed returns the positions of the selections that have a job. A request counts as a held job
	// of its queue. It may notice either a moment late.
	Unreviewed(ctx context.Context, selections []Selection) ([]int, error)
	// AwaitUnreviewed returns once Unreviewed may have another answer. Unless the driver has come across a job, that
	// takes at least pause.
	AwaitUnreviewed(ctx context.Context, pause time.Duration)
	// Review passes a bounded batch of selected jobs to review, the oldest first. Hosts take turns, so
	// it does nothing while another one reviews the queue.
	Review(ctx context.Context, s Selection, review func(Review) error) error
}

// Selection describes the waiting jobs of a queue that were inserted and not reviewed yet.
//
// A job that may have a unique or debounce key is held: no source delivers it before its review. Any
// other job is delivered whether or not it is reviewed.
type Selection struct {
	Binding core.Binding
	// Held selects the held jobs. Otherwise the others are selected, if they are not about to run.
	Held bool
	// JobID makes Review select the jobs that may have this id, even if they are about to run or another
	// host is reviewing the queue.
	JobID string
	// Now makes Review select all jobs in the way that JobID selects one.
	Now bool
	// Text narrows Now to the jobs that may have it in a string.
	Text string
}

// Review is a batch of inserted jobs. Its methods take positions in Jobs, and change only jobs that are
// still waiting for their review. Those that it leaves alone are selected again.
type Review interface {
	Jobs() []transport.StoredJob
	// Pass ends the review of jobs, and leaves them as they are.
	Pass(ctx context.Context, positions []int) error
	// Replace ends the review of jobs and gives them new bodies in one step. A held job also gets its
	// message's delay. The result is that of core.PublishPort.Publish, with core.ErrStale for a job that
	// has stopped waiting.
	Replace(ctx context.Context, positions []int, msgs []core.Message) []error
	// Drop deletes held jobs.
	Drop(ctx context.Context, positions []int) error
}
