package debounce

import (
	"context"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// typedMark starts the sequence number of a job whose burst belongs to its type. Releases before 1.0 kept one
// burst for all types with a key, under another name.
const typedMark = "t"

// applyFormerBursts decides about the jobs that such a release has published. It returns the tickets that their former
// bursts do not hold back, with their jobs. Those then join the bursts of their types.
func (k *keys) applyFormerBursts(ctx context.Context, store *state.Store, tickets []*core.Ticket) (passed []*core.Ticket, jobs []storedJob, _ error) {
	var earlier []*core.Ticket
	var inFormer []storedJob
	var tokens []string
	for _, ticket := range tickets {
		job := k.describe(ticket.Job())
		if job.sequence == 0 || strings.HasPrefix(ticket.Job().Meta.String(sequenceMember), typedMark) {
			passed = append(passed, ticket)
			jobs = append(jobs, job)
			continue
		}
		job.key = k.nameOf(duplicate.DebounceKey(ticket.Job()))
		earlier = append(earlier, ticket)
		inFormer = append(inFormer, job)
		tokens = append(tokens, state.NewOwner())
	}
	verdicts, err := storeOn(store).admit(ctx, inFormer, tokens)
	if err != nil {
		return nil, nil, err
	}
	var leases []state.Claim
	for i, v := range verdicts {
		leaseKey := inFormer[i].key + leaseSuffix
		if holdBack(earlier[i], v, leaseKey) {
			continue
		}
		leases = append(leases, state.Claim{Key: leaseKey, Owner: ownerOf(v.sequence, tokens[i])})
		job := k.describe(earlier[i].Job())
		job.sequence = v.sequence
		passed = append(passed, earlier[i])
		jobs = append(jobs, job)
	}
	return passed, jobs, store.Finish(ctx, leases...)
}
