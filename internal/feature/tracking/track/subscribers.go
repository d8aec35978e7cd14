package track

import (
	"slices"

	"github.com/goconsumer/consumer/internal/shared/jobrecord"
)

func areSubscribers(host jobrecord.Host, a, b string) bool {
	peers := host.Locate(a).Peers
	return peers != nil && slices.Contains(peers.Subscribers(a), b)
}

// isOnItsWay reports whether a subscriber may still receive the publish that the record of another one shows.
func isOnItsWay(host jobrecord.Host, n *jobrecord.Entry, e *jobrecord.Edit, process string) bool {
	p := e.Current()
	// A delayed job reaches only one subscriber. The due time of a retry follows the first attempt.
	wasDelayed := !e.RunAt.IsZero() && (len(e.Attempts) == 0 || e.RunAt.Before(e.Attempts[0].StartedAt))
	if p == nil || wasDelayed || !e.Visible() || !areSubscribers(host, process, e.Process) {
		return false
	}
	hasArrived := func(other *jobrecord.Edit) bool {
		isOwn := other.BelongsTo(process) || (other.IsCopy && !areSubscribers(host, process, other.Process))
		return isOwn && other.EventOf(p.Identity) != nil
	}
	return !slices.ContainsFunc(n.Records, hasArrived)
}

// subscribersError is ErrAmbiguous for the records of one event.
type subscribersError struct {
	error
	processes []string
}

func (e subscribersError) Unwrap() error { return e.error }

// Subscribers names the processes of the records.
func (e subscribersError) Subscribers() []string { return e.processes }

// areOfOneEvent reports whether all records but one are copies.
func areOfOneEvent(records []*jobrecord.Edit) bool {
	return len(jobrecord.WithoutCopies(slices.Clone(records))) == 1
}
