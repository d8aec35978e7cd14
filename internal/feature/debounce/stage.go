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
	if store, err := k.open(); err != nil || !store.Up(ctx) || k.check(ctx, store, tickets) != nil {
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
		claims[i] = state.Claim{Key: k.storeKey(ticket.Job()) + leaseSuffix, Owner: numbers[i] + "/" + state.NewOwner()}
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
func (k *keys) dropSuperseded(ctx context.Context, store *state.Store, tickets []*core.Ticket) (current []*core.Ticket, numbers []string, err error) {
	calls := make([]state.Call, len(tickets))
	for i, ticket := range tickets {
		calls[i] = k.call(ticket.Job())
	}
	replies, err := store.Run(ctx, admitScript, calls...)
	for i, reply := range replies {
		switch latest, superseded := strings.CutPrefix(reply, supersededPrefix); {
		case superseded:
			tickets[i].Reject(core.Discard(errors.New("superseded by job " + latest)))
		case reply == repeatedReply:
			tickets[i].Reject(core.Discard(errors.New(duplicate.Of(tickets[i].Job().ID))))
		default:
			current, numbers = append(current, tickets[i]), append(numbers, reply)
		}
	}
	return current, numbers, err
}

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
	var runs []state.Call
	for _, ticket := range tickets {
		end, success := ticket.Completion(), "0"
		if end.Outcome == core.OutcomeSuccess {
			success = "1"
		}
		if claim, held := ticket.Value.(*state.Claim); held && end.Started {
			number, _, _ := strings.Cut(claim.Owner, "/")
			runs = append(runs, state.Call{Key: k.storeKey(ticket.Job()), Args: []string{number, success}})
		}
		if end.Abandoned { // the next run must not start beside it at once
			store.Abandon(takeClaims(ticket)...)
		}
	}
	if _, down := store.Outage(); !down {
		_, _ = store.Run(ctx, finishScript, runs...) // the store logs the error
	}
	store.Release(ctx, takeClaims(tickets...)...)
}
