// Package fleet reports hosts to the state store and applies overrides for all hosts.
//
// Each host runs an agent, which polls the overrides and writes a heartbeat. Operators never
// contact a host: they change the overrides and read the heartbeats.
package fleet

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/transport"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CredentialsError() string
		Resolve(name string) (*config.Process, core.Driver, error)
	}
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		InFleet() bool
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		ServersOf(func(*config.Process) bool) map[string]core.Driver
		State() (*state.Store, error)
		WatchState(key string) host.StateWatch
	}
	Queues interface {
		AddressID(*config.Process) string
		Inspect(ctx context.Context, name string) (core.QueueStats, error)
		Samples() host.Samples
	}
	Runner   interface{ Host() *host.Host }
	Features interface {
		Stalls(context.Context) []host.Stall
	}
}

// Feature reads and instructs the hosts that share a state store.
type Feature struct {
	Deps
	agent *agent // nil unless the program is a host
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps}
	if f.Role() == host.RoleHost {
		f.agent = newAgent(f)
	}
	return f
}

// Attachment makes a host report to the fleet store and follow its overrides.
func (f *Feature) Attachment() host.Attachment {
	attachment := host.Attachment{Name: "fleet", Diagnose: f.diagnose}
	f.offerRollCall()
	if a := f.agent; a != nil {
		attachment.Start = a.start
		attachment.Reloaded = func(*config.Config) {
			f.offerRollCall()
			notify.Wake(a.reloaded)
		}
		attachment.Extend = func(p *config.Process) core.Extension { return core.Extension{Listener: a.listenerOf(p.Name)} }
		attachment.Relayed = func(e *core.Event) {
			a.blocks.of(e.Process).listen(e)
			a.noteIgnoredOption(e)
		}
	}
	return attachment
}

func (f *Feature) diagnose(ctx context.Context, c *host.Checkup) {
	_, shared, err := f.Stores.FleetStore()
	if err != nil || !shared {
		return
	}
	overrides, _ := f.Overrides(ctx) // The checks of the store report an error, and those of the broker its pause.
	if overrides[c.Process.Name].Paused {
		c.Add("fleet", transport.SeverityWarning, "the process is paused on all hosts", "its jobs wait", "end the pause with resume")
	}
}
