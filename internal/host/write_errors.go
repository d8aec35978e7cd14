package host

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/writeerr"
)

// WriteErrors returns the recent failed writes of this program.
func (s *Service) WriteErrors() *writeerr.Journal { return &s.writeErrors }

// watchedPort records whether the broker takes the jobs of a process.
type watchedPort struct {
	core.PublishPort
	service *Service
	process string
}

func (p watchedPort) Publish(ctx context.Context, messages []core.Message) []error {
	errs := p.PublishPort.Publish(ctx, messages)
	p.service.notePublish(p.process, cmp.Or(errs...))
	return errs
}

func (s *Service) notePublish(process string, err error) {
	if err == nil || s.blamesBroker(err) {
		s.writeErrors.Note(writeerr.Publish, process, err)
	}
}

func (s *Service) blamesBroker(err error) bool {
	if s.Role() == RoleClient { // Its own network or login says nothing about the deployment.
		return writeerr.CauseOf(err).RefusesWrites()
	}
	ofCaller := []error{context.Canceled, core.ErrTooLarge, core.ErrNotSent, core.ErrClosed, errors.ErrUnsupported}
	return !slices.ContainsFunc(ofCaller, func(class error) bool { return errors.Is(err, class) })
}
