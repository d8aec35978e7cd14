// Package fleet reports hosts to the state store and applies overrides for all hosts.
//
// Each host runs an agent, which polls the overrides and writes a heartbeat. Operators never
// contact a host: they change the overrides and read the heartbeats.
package fleet

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// Feature makes a host report to the fleet store and follow its overrides.
func Feature(s *host.Service) (host.Attachment, error) {
	attachment := host.Attachment{Name: "fleet", Changes: answerChange, Diagnose: func(ctx context.Context, c *host.Checkup) { diagnose(ctx, s, c) }}
	offerRollCall(s)
	if s.Role() == host.RoleHost {
		a := newAgent(s)
		attachment.Value = a
		attachment.Start = a.start
		attachment.Reloaded = func(*config.Config) {
			offerRollCall(s)
			notify.Wake(a.reloaded)
		}
		attachment.Extend = func(p *config.Process) core.Extension { return core.Extension{Listener: a.listenerOf(p.Name)} }
		attachment.Relayed = func(e *core.Event) {
			a.blocks.of(e.Process).listen(e)
			a.noteIgnoredOption(e)
		}
	}
	return attachment, nil
}

func diagnose(ctx context.Context, s *host.Service, c *host.Checkup) {
	_, shared, err := s.FleetStore()
	if err != nil || !shared {
		return
	}
	overrides, _ := Overrides(ctx, s) // The checks of the store report an error, and those of the broker its pause.
	if overrides[c.Process.Name].Paused {
		c.Add("fleet", transport.SeverityWarning, "the process is paused on all hosts", "its jobs wait", "end the pause with resume")
	}
}
