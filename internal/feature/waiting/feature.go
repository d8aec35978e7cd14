// Package waiting counts the due jobs that a limit or circuit breaker holds back.
//
// A broker cannot tell a postponed job from a delayed one. So each engine keeps a tally of the jobs
// that it has postponed, by their return time, and stores it as a report together with the jobs that
// wait in its memory. A job leaves the tally at its return time. Nothing has to be counted down,
// and the last report of a host that has died stays right.
package waiting

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
	}
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		Writer() *writer.Writer
	}
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// Feature counts the jobs that a limit or a breaker holds back.
type Feature struct{ Deps }

// New returns the feature of a program.
func New(deps Deps) *Feature { return &Feature{Deps: deps} }

// Attachment reports the waiting jobs of the processes that have a limit, idempotency or a breaker.
func (f *Feature) Attachment() host.Attachment {
	extend := func(p *config.Process) core.Extension {
		if !p.HoldsJobs() {
			return core.Extension{}
		}
		r := &reporter{process: p.Name, owner: state.NewOwner(), feature: f, tally: tally{}}
		r.stream = f.Stores.Writer().Stream(writer.Policy{Delay: reportInterval}, r.write)
		return core.Extension{Listener: r.listen}
	}
	return host.Attachment{Name: "waiting", Extend: extend, Jobs: host.CountHooks{Waiting: f.recount}, Changes: f.answerChange}
}
