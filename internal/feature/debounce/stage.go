package debounce

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

const (
	// retryDelay is how often a job checks whether the previous run of its key has ended.
	retryDelay = 100 * time.Millisecond
	// outageDelay is how often a job checks whether the store is back.
	outageDelay = 500 * time.Millisecond
)

// admit discards the superseded jobs and leases the keys of the others. It returns no error,
// which would also stop the jobs without a key.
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

// lease is the value of a ticket whose job may run.
type lease struct {
	state.Claim
	// sequence is the number under which the run is recorded. It comes from the verdict.
	sequence uint64
}

func (k *keys) check(ctx context.Context, store *state.Store, tickets []*core.Ticket) error {
	tickets, jobs, err := k.applyFormerBursts(ctx, store, tickets)
	if err != nil {
		return err
	}
	tokens, claims := make([]string, len(tickets)), make([]state.Claim, len(tickets))
	for i := range tickets {
		tokens[i] = state.NewOwner()
		claims[i] = state.Claim{Key: jobs[i].key + leaseSuffix, Owner: ownerOf(jobs[i].sequence, tokens[i])}
	}
	var verdicts []verdict
	_, err = store.Leases.HoldWith(ctx, claims, func() (_ []state.Status, err error) {
		verdicts, err = storeOn(store).admit(ctx, jobs, tokens)
		statuses := make([]state.Status, len(verdicts))
		for i, v := range verdicts {
			statuses[i].Acquired = !v.superseded && !v.repeated && !v.inUse
			if v.sequence != jobs[i].sequence {
				claims[i].Owner = ownerOf(v.sequence, tokens[i])
			}
		}
		return statuses, err
	})
	if err != nil {
		return err
	}
	for i, v := range verdicts {
		if !holdBack(tickets[i], v, claims[i].Key) {
			tickets[i].Value = &lease{claims[i], v.sequence}
		}
	}
	return nil
}

// holdBack marks the ticket of a job that must not run now, and reports whether it is such a job.
func holdBack(ticket *core.Ticket, v verdict, leaseKey string) bool {
	switch {
	case v.superseded:
		ticket.Reject(core.Discard(supersededError{v.latestID}))
	case v.repeated:
		ticket.Reject(core.Discard(&duplicate.Error{JobID: ticket.Job().ID}))
	case v.inUse:
		ticket.Wait(core.Wait{Reason: "debounce key in use", Key: leaseKey, Retry: retryDelay})
	default:
		return false
	}
	return true
}

type supersededError struct{ latestID string }

func (e supersededError) Error() string { return duplicate.SupersededBy + e.latestID }

// takeClaims removes the leases from tickets.
func takeClaims(tickets ...*core.Ticket) (claims []state.Claim) {
	for _, ticket := range tickets {
		if l, held := ticket.Value.(*lease); held {
			claims = append(claims, l.Claim)
			ticket.Value = nil
		}
	}
	return claims
}

func (k *keys) release(ctx context.Context, tickets []*core.Ticket) {
	if store, err := k.open(); err == nil {
		store.Leases.Release(ctx, takeClaims(tickets...)...)
	}
}

// complete records the runs and frees their leases. It does not wait through an outage: without
// the record, the worst outcome is an early or extra run.
func (k *keys) complete(ctx context.Context, tickets []*core.Ticket) {
	store, err := k.open()
	if err != nil { // nothing was admitted
		return
	}
	ends, freed := make([]deliveryEnd, 0, len(tickets)), make([]state.Claim, 0, len(tickets))
	for _, ticket := range tickets {
		end := ticket.Completion()
		described, changes := k.endOf(ticket, end)
		l, held := ticket.Value.(*lease)
		switch {
		case end.Abandoned: // the next run must not start at once beside the abandoned handler
			store.Leases.Abandon(takeClaims(ticket)...)
		case held && changes:
			described.owner = l.Owner
			freed = append(freed, l.Claim)
			ticket.Value = nil
		}
		if changes {
			ends = append(ends, described)
		}
	}
	store.Leases.ReleaseWith(freed, func() error { return storeOn(store).finish(ctx, ends) }) // the store logs an error
	store.Leases.Release(ctx, takeClaims(tickets...)...)
}

// endOf reports false for a delivery that changes nothing: its job is superseded, or will return
// without having run.
func (k *keys) endOf(ticket *core.Ticket, end core.Completion) (_ deliveryEnd, ok bool) {
	l, held := ticket.Value.(*lease)
	if held && end.Started {
		ended := deliveryEnd{key: strings.TrimSuffix(l.Key, leaseSuffix), sequence: l.sequence, ending: endFailed}
		if end.Outcome == core.OutcomeSuccess {
			ended.ending = endSucceeded
		}
		return ended, true
	}
	_, superseded := errors.AsType[supersededError](end.Rejection)
	runsAgain := end.Verdict != core.VerdictDone && end.Verdict != core.VerdictDead
	if superseded || end.Lost || runsAgain {
		return deliveryEnd{}, false
	}
	return k.dropped(ticket.Job())
}

// dropped reports false for a job that belongs to no burst.
func (k *keys) dropped(job *core.Job) (_ deliveryEnd, ok bool) {
	sequence := sequenceOf(job)
	return deliveryEnd{key: k.storeKey(job), sequence: sequence, ending: endDropped}, sequence > 0
}
