package debounce

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// retryDelay is how often a job checks whether the previous run of its key has ended.
	retryDelay = 100 * time.Millisecond
	// outageDelay is how often a job checks whether the store is back.
	outageDelay = 500 * time.Millisecond
)

// admit discards the superseded jobs and leases the keys of the others. A ticket's value is the
// *state.Claim that it holds. It returns no error, which would also stop the jobs without a key.
func (k *keys) admit(ctx context.Context, tickets []*core.Ticket) error {
	store, err := k.open()
	checked := err == nil && store.Up(ctx) && k.check(ctx, store, tickets) == nil
	if !checked {
		for _, ticket := range tickets {
			ticket.Wait(core.Wait{Reason: "store unavailable", Key: "store", Retry: outageDelay})
		}
	}
	return nil
}

func (k *keys) check(ctx context.Context, store *state.Store, tickets []*core.Ticket) error {
	current, numbers, err := k.dropSuperseded(ctx, store, tickets)
	if len(current) == 0 {
		return err
	}
	claims := make([]state.Claim, len(current))
	for i, ticket := range current {
		claims[i] = state.Claim{Key: k.storeKey(ticket.Job()) + leaseSuffix, Owner: formatNumber(numbers[i]) + "/" + state.NewOwner()}
	}
	statuses, err := store.Hold(ctx, claims...)
	var leased []*core.Ticket
	for i, status := range statuses {
		if status.Acquired {
			current[i].Value, leased = &claims[i], append(leased, current[i])
		} else {
			current[i].Wait(core.Wait{Reason: "debounce key in use", Key: claims[i].Key, Retry: retryDelay})
		}
	}
	if err == nil { // a later job may have run on another host before the lease was taken
		_, _, err = k.dropSuperseded(ctx, store, leased)
	}
	return err
}

// dropSuperseded rejects the jobs that must not run. It returns the others with the numbers of their runs.
func (k *keys) dropSuperseded(ctx context.Context, store *state.Store, tickets []*core.Ticket) (current []*core.Ticket, numbers []uint64, err error) {
	jobs := make([]storedJob, len(tickets))
	for i, ticket := range tickets {
		jobs[i] = k.describe(ticket.Job())
	}
	verdicts, err := storeOn(store).admit(ctx, jobs)
	for i, v := range verdicts {
		switch {
		case v.superseded:
			tickets[i].Reject(core.Discard(supersededError{v.latestID}))
		case v.repeated:
			tickets[i].Reject(core.Discard(&duplicate.Error{JobID: tickets[i].Job().ID}))
		default:
			current, numbers = append(current, tickets[i]), append(numbers, v.sequence)
		}
	}
	return current, numbers, err
}

type supersededError struct{ latestID string }

func (e supersededError) Error() string { return "superseded by job " + e.latestID }

// takeClaims removes the leases from tickets.
func takeClaims(tickets ...*core.Ticket) (claims []state.Claim) {
	for _, ticket := range tickets {
		if claim, held := ticket.Value.(*state.Claim); held {
			claims, ticket.Value = append(claims, *claim), nil
		}
	}
	return claims
}

func (k *keys) release(ctx context.Context, tickets []*core.Ticket) {
	if store, err := k.open(); err == nil {
		store.Release(ctx, takeClaims(tickets...)...)
	}
}

// complete records the runs and frees their leases. It does not wait through an outage: without
// the record, the worst outcome is an early or extra run.
func (k *keys) complete(ctx context.Context, tickets []*core.Ticket) {
	store, err := k.open()
	if err != nil { // nothing was admitted
		return
	}
	var ends []deliveryEnd
	for _, ticket := range tickets {
		end := ticket.Completion()
		if described, ok := k.endOf(ticket, end); ok {
			ends = append(ends, described)
		}
		if end.Abandoned { // the next run must not start beside it at once
			store.Abandon(takeClaims(ticket)...)
		}
	}
	if _, down := store.Outage(); !down {
		_ = storeOn(store).finish(ctx, ends) // the store logs the error
	}
	store.Release(ctx, takeClaims(tickets...)...)
}

// endOf reports false for a delivery that changes nothing: its job is superseded, or will return
// without having run.
func (k *keys) endOf(ticket *core.Ticket, end core.Completion) (_ deliveryEnd, ok bool) {
	claim, held := ticket.Value.(*state.Claim)
	if held && end.Started {
		number, _, _ := strings.Cut(claim.Owner, "/")
		ended := deliveryEnd{key: k.storeKey(ticket.Job()), sequence: parseNumber(number), ending: endFailed}
		if end.Outcome == core.OutcomeSuccess {
			ended.ending = endSucceeded
		}
		return ended, true
	}
	_, superseded := errors.AsType[supersededError](end.Rejection)
	if superseded || end.Lost || end.Verdict != core.VerdictDone && end.Verdict != core.VerdictDead {
		return deliveryEnd{}, false
	}
	return k.dropped(ticket.Job())
}

// dropped reports false for a job that has no place in a burst.
func (k *keys) dropped(job *core.Job) (_ deliveryEnd, ok bool) {
	sequence := sequenceOf(job)
	return deliveryEnd{key: k.storeKey(job), sequence: sequence, ending: endDropped}, sequence > 0
}

// removed lets other jobs take the places of those that are deleted from their queue.
func (k *keys) removed(ctx context.Context, jobs []*core.Job) error {
	var ends []deliveryEnd
	for _, job := range jobs {
		if end, ok := k.dropped(job); ok {
			ends = append(ends, end)
		}
	}
	if len(ends) == 0 {
		return nil
	}
	store, err := k.open()
	if err != nil {
		return err
	}
	return storeOn(store).finish(ctx, ends)
}
