package unique

import (
	"bytes"
	"math"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/state"
)

// ownerMember is the member of meta that lets a job free its key: the owner of the key's claim,
// and the process that it was published to. A job id would not do, since ids can repeat.
const ownerMember = "uniqueOwner"

// minExpiry is how long a key outlasts the due time of a job that never finishes, for example
// because its queue was purged.
const minExpiry = 24 * time.Hour

func setOwner(job *core.Job, owner, process string) {
	_ = job.Meta.Set(ownerMember, owner+"@"+process) // a string always encodes
}

func hasOwner(job *core.Job) bool {
	return bytes.Contains(job.Meta.JSON(), []byte(`"`+ownerMember+`"`))
}

// expiryOf returns the lifetime of the key of a job that is due after delay.
func expiryOf(job *core.Job, window, delay time.Duration) time.Duration {
	expiry := windowOf(job, max(window, minExpiry))
	return expiry + min(max(delay, 0), math.MaxInt64-expiry)
}

// claimOf returns the claim of a job's key. Finishing it frees the key.
func claimOf(job *core.Job) (claim state.Claim, ok bool) {
	owner, process, ok := strings.Cut(job.Meta.String(ownerMember), "@")
	return state.Claim{Key: storeKey(process, state.MetaText(job, "uniqueKey")), Owner: owner, JobID: job.ID, Owned: true}, ok
}

// outcomes frees the keys of the jobs that have finished, and extends those of the jobs that
// will run again.
func outcomes(tickets []*core.Ticket, window time.Duration, tracked bool) (claims []state.Claim) {
	for _, ticket := range tickets {
		claim, ok := claimOf(ticket.Job())
		switch end := ticket.Completion(); {
		case !ok, end.Lost, end.Verdict == core.VerdictRelease:
			continue
		case tracked && end.Reason == core.ReasonCancelled:
			continue // Tracker.Cancel has freed the key, or a replacement of this copy still needs it
		case end.Next != nil:
			claim.TTL = expiryOf(ticket.Job(), window, end.Delay)
		}
		claims = append(claims, claim)
	}
	return claims
}
