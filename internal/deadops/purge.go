package deadops

import (
	"context"

	"github.com/goconsumer/consumer/deadletter"
)

// PurgeOptions configures Purge.
type PurgeOptions struct {
	DryRun   bool                      // count the entries without removing them
	Rate     float64                   // maximum entries per second; 0 = no limit
	Progress func(visited, purged int) // called after each step; may be nil
	Purged   func([]*deadletter.Entry) // called with the entries of each step once they are gone; may be nil
}

// purgeBatch is how many entries are removed in one step.
const purgeBatch = 500

// Purge removes the entries that match f, including unreadable ones, oldest first. It returns the
// number removed, or matched in a dry run. Entries added during the purge are kept, and the
// remaining entries keep their order. After deadletter.ErrUnconfirmed the number is a lower bound.
func Purge(ctx context.Context, s deadletter.Store, f deadletter.Filter, o PurgeOptions) (purged int, err error) {
	visited, batch := 0, paced(o.Rate, purgeBatch)
	progress := func(visited int) {
		if o.Progress != nil {
			o.Progress(visited, purged)
		}
	}
	err = search(ctx, s, f, func(page deadletter.Page) error {
		rest := page.Entries()
		visited += len(rest)
		for len(rest) > 0 && room(f, batch, purged) > 0 {
			if err := ctx.Err(); err != nil {
				return err
			}
			var part []*deadletter.Entry
			part, rest = choose(f, rest, room(f, batch, purged), func(*deadletter.Entry) bool { return true })
			if len(part) == 0 {
				break
			}
			if o.DryRun {
				purged += len(part)
				continue
			}
			if err := throttle(ctx, o.Rate, len(part), func() error {
				defer func() { progress(visited - len(rest)) }()
				n, err := page.Remove(ctx, part)
				purged += n
				if err == nil && o.Purged != nil {
					o.Purged(part)
				}
				return unconfirmed(err)
			}); err != nil {
				return err
			}
		}
		progress(visited)
		if room(f, batch, purged) == 0 {
			return deadletter.ErrEnough
		}
		return ctx.Err()
	})
	return purged, err
}
