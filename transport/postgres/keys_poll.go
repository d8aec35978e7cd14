package postgres

import (
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goconsumer/consumer/internal/pgsql"
)

// keyPoll is a keyed source's part in a poll of the watcher. Its times are in seconds, and nil if they are distant.
type keyPoll struct {
	source            *source
	unfiledIn, turnIn *float64
	isFullScan        bool
}

func keyPollsOf(sources []*source) (polls []*keyPoll) {
	for _, s := range sources {
		if s.keys != nil {
			polls = append(polls, &keyPoll{source: s})
		}
	}
	return polls
}

func (p *keyPoll) statements(horizon time.Duration, isFullScan bool, scannedTo time.Time) []pgsql.Statement {
	k := p.source.keys
	p.isFullScan = isFullScan
	from := front.due
	if !isFullScan {
		from = pgtype.Timestamptz{Time: scannedTo, Valid: true}
	}
	queue := p.source.binding.Queue
	poll := pollKeys.with(arguments{
		"queue": queue, "horizon_micros": horizon.Microseconds(), "start": from, "floor": k.floor.get(),
		"is_ordered": k.isOrdered, "passed_over": k.passedOver(),
	})
	return append(k.floor.search(queue), poll.Into(&p.unfiledIn, &p.turnIn))
}

// apply wakes the intake and the receiver, and returns the time until either has more to do.
func (p *keyPoll) apply(isPaused bool) time.Duration {
	s, next := p.source, forever
	isDue := func(seconds *float64) bool {
		if seconds != nil && *seconds > 0 {
			next = min(next, time.Duration(*seconds*float64(time.Second)))
		}
		return seconds != nil && *seconds <= 0
	}
	if isDue(p.unfiledIn) {
		if p.isFullScan {
			s.keys.rewindsIntake.Store(true)
		}
		s.wakeIntake()
	}
	if !isPaused && s.idle.Load() && isDue(p.turnIn) {
		s.cursor.rewind()
		s.wake()
	}
	return next
}
