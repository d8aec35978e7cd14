package unique

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// minExpiry is how long a key outlasts the due time of a job that never finishes, if no host sees
// that the job is gone.
const minExpiry = 24 * time.Hour

func setOwner(job *core.Job, owner, process string) {
	_ = job.Meta.Set(duplicate.OwnerMember, owner+"@"+process) // a string always encodes
}

func hasOwner(job *core.Job) bool {
	return bytes.Contains(job.Meta.JSON(), []byte(`"`+duplicate.OwnerMember+`"`))
}

// expiryOf returns the lifetime of the key of a job that is due after delay.
func expiryOf(job *core.Job, window, delay time.Duration) time.Duration {
	expiry := windowOf(job, max(window, minExpiry))
	return expiry + min(max(delay, 0), math.MaxInt64-expiry)
}

// claimOf returns the claim of a job's key, and the process that the job was published to.
// Finishing the claim frees the key.
func claimOf(job *core.Job) (claim state.Claim, origin string, ok bool) {
	owner, origin, ok := duplicate.UniqueOwner(job)
	key := storeKey(origin, job)
	if !strings.HasPrefix(owner, typedMark) {
		key = formerKey(origin, job)
	}
	return state.Claim{Key: key, Owner: owner, JobID: job.ID, Owned: true}, origin, ok
}

// dueChanges record a new due time. The key may also be listed for the process that the job was
// published to, if that shares the queue.
func dueChanges(process, origin string, claim state.Claim, delay time.Duration) []change {
	changes := []change{{kind: changeSet, process: process, claim: claim, delay: delay}}
	if origin != process {
		changes = append(changes, change{kind: changeUpdate, process: origin, claim: claim, delay: delay})
	}
	return changes
}

// outcomes frees the keys of the jobs that have finished, and extends those of the jobs that
// will run again.
func outcomes(tickets []*core.Ticket, p *config.Process, subscribers []string, tracked bool) (claims []state.Claim, changes []change) {
	for _, ticket := range tickets {
		claim, origin, ok := claimOf(ticket.Job())
		end := ticket.Completion()
		switch {
		case !ok, end.Lost, end.Verdict == core.VerdictRelease && end.Checkpointed == nil:
			continue
		case slices.Contains(subscribers, origin):
			continue // The key follows the copy in the process that the job was published to.
		case tracked && end.Reason == jobrun.ReasonCancelled:
			continue // Actions.Cancel has freed the key, or a replacement of this copy still needs it
		case end.Next != nil, end.Verdict == core.VerdictRelease:
			claim.TTL = expiryOf(ticket.Job(), p.UniqueWindow, end.Delay)
			changes = append(changes, dueChanges(p.Name, origin, claim, end.Delay)...)
		default:
			for _, process := range slices.Compact([]string{p.Name, origin}) {
				changes = append(changes, change{kind: changeRemove, process: process, claim: claim, freed: true})
			}
		}
		claims = append(claims, claim)
	}
	return claims, changes
}
