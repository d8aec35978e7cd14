// Package concurrency limits how many jobs run at once across all hosts.
//
// A running job has one of the permits of its key. Each engine has a limiter, which owns the permits of
// its jobs. The store keeps one leased entry per key and owner, with the number of its permits:
//
//	Admit ──────────► asks for permits ─┐
//	Release, Complete ► count down ─────┼─► one call at a time, with absolute counts ─► store
//	writer, keeper ───► free, renew ────┘
//
// Only the reply to a call lets a job start, so a limiter that cannot reach the store starts none.
// A lost call or reply is repaired by the next one.
package concurrency

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Feature implements the concurrency_limit section of a process. List it before the rate limit,
// so that a job without a permit uses no token.
func Feature(s *host.Service) (host.Attachment, error) {
	return host.Attachment{Name: "concurrency_limit", Changes: answerChange, Extend: func(p *config.Process) core.Extension {
		if p.ConcurrencyLimit.Limit == 0 {
			return core.Extension{}
		}
		return s.WithState(func(store *state.Store) core.Extension {
			l := newLimiter(storeOn(store), p.Name, p.ConcurrencyLimit, s.Writer())
			l.hasPriorities = p.Priority == core.PriorityLevels
			return l.extension()
		})
	}}, nil
}
