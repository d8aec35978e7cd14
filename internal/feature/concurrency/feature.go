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
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		State() (*state.Store, error)
		WithState(func(*state.Store) core.Extension) core.Extension
		Writer() *writer.Writer
	}
	Queues  interface{ Samples() host.Samples }
	Waiting interface {
		Read(ctx context.Context, process string) (*core.Waiting, error)
	}
	KeyLimits interface {
		SourceOf(*config.Process) *keylimit.Source
	}
}

// Feature limits how many jobs run at once, and lists the busiest keys.
type Feature struct{ Deps }

// New returns the feature of a program.
func New(deps Deps) *Feature { return &Feature{Deps: deps} }

// Attachment implements the concurrency_limit section of a process. List it before the rate limit,
// so that a job without a permit uses no token.
func (f *Feature) Attachment() host.Attachment {
	return host.Attachment{Name: "concurrency_limit", Extend: func(p *config.Process) core.Extension {
		if p.ConcurrencyLimit.Limit == 0 {
			return core.Extension{}
		}
		return f.Stores.WithState(func(store *state.Store) core.Extension {
			l := newLimiter(storeOn(store), p.Name, p.ConcurrencyLimit, f.Stores.Writer())
			l.hasPriorities = p.Priority == core.PriorityLevels
			if l.By != "" {
				l.source = f.KeyLimits.SourceOf(p)
			}
			return l.extension()
		})
	}}
}
