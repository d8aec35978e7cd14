package deadletter

import "errors"

// Errors of an edit. After either of them nothing was published.
var (
	// ErrNotFound means that no entry matches.
	ErrNotFound = errors.New("dead letter not found")
	// ErrUnreadable means that the entry has no job whose payload could be replaced.
	ErrUnreadable = errors.New("dead letter cannot be edited")
)

// Report holds the counts of a replay. After [ErrUnconfirmed], Replayed is a lower bound.
type Report struct {
	Visited    int // entries examined, matching or not
	Replayed   int // stored at the target and removed (dry run: would be)
	Unreadable int // matched, but kept because they contain no readable job
	Doubled    int // published, but perhaps not removed: they may run twice
	TooLarge   int // matched, but kept because they exceed the target's max_size
	Refused    int // matched, but kept because the target would refuse them
	// Refusal is the reason for the first of those.
	Refusal error
}

// Skipped returns the number of entries that have matched and are kept.
func (r Report) Skipped() int { return r.Unreadable + r.TooLarge + r.Refused }

// ErrUnconfirmed is wrapped by the error of a replay or purge whose last batch got no clear answer, for
// example after a timeout. The server may have applied that batch, so the counts are lower bounds.
var ErrUnconfirmed = errors.New("the last batch may have taken effect")
