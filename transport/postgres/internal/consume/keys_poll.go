package consume

import (
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
	"github.com/goconsumer/consumer/transport/postgres/internal/keytable"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// keyPoll is a keyed source's part in a poll of the watcher. Its times are in seconds, and nil if they are distant.
type keyPoll struct {
	source *Source
	// unfiledIn is the time until a job must be filed under its key, and turnIn the time until a key may run.
	unfiledIn, turnIn *float64
	isFullScan        bool
}

func keyPollsOf(sources []*Source) (polls []*keyPoll) {
	for _, s := range sources {
		if s.Keys != nil {
			polls = append(polls, &keyPoll{source: s})
		}
	}
	return polls
}

func (p *keyPoll) statements(horizon time.Duration, isFullScan bool, scannedTo time.Time) []pgsql.Statement {
	k := p.source.Keys
	p.isFullScan = isFullScan
	from := jobtable.Front.Due
	if !isFullScan {
		from = pgtype.Timestamptz{Time: scannedTo, Valid: true}
	}
	queue := p.source.Binding.Queue
	poll := keytable.PollKeys.With(keytable.Arguments{
		"queue": queue, "horizon_micros": horizon.Microseconds(), "start": from, "floor": k.Floor.Get(),
		"is_ordered": k.isOrdered, "passed_over": k.passedOver(),
	})
	return append(k.Floor.Search(queue), poll.Into(&p.unfiledIn, &p.turnIn))
}

// wakeIntakeIfDue wakes the source's intake if a job must be filed now. Otherwise it returns the time until one must.
func (p *keyPoll) wakeIntakeIfDue() time.Duration {
	left := durationOf(p.unfiledIn)
	if left > 0 {
		return left
	}
	if p.isFullScan {
		p.source.Keys.rewindsIntake.Store(true)
	}
	p.source.wakeIntake()
	return lease.Forever
}
