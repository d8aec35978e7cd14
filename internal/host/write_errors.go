package host

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
)

// WriteErrors returns the recent failed writes of this program.
func (s *Stores) WriteErrors() *writeerr.Journal { return &s.writeErrors }

// watchedPort records whether the broker takes the jobs of a process.
type watchedPort struct {
	core.PublishPort
	publishers *Publishers
	process    string
}

// watch also paces the resends to a broker that copies messages.
func (p *Publishers) watch(port core.PublishPort, to *config.Process) core.PublishPort {
	if p.queues.Broadcaster(to) != nil {
		port = &pacedPort{PublishPort: port}
	}
	return watchedPort{port, p, to.Name}
}

func (p watchedPort) Publish(ctx context.Context, messages []core.Message) []error {
	errs := p.PublishPort.Publish(ctx, messages)
	p.publishers.notePublish(p.process, cmp.Or(errs...))
	return errs
}

func (p *Publishers) notePublish(process string, err error) {
	if err == nil || p.blamesBroker(err) {
		p.stores.writeErrors.Note(writeerr.Publish, process, err)
	}
}

func (p *Publishers) blamesBroker(err error) bool {
	if p.Role() == RoleClient { // Its own network or login says nothing about the deployment.
		return writeerr.CauseOf(err).RefusesWrites()
	}
	ofCaller := []error{context.Canceled, core.ErrTooLarge, core.ErrNotSent, core.ErrClosed, errors.ErrUnsupported}
	return !slices.ContainsFunc(ofCaller, func(class error) bool { return errors.Is(err, class) })
}
