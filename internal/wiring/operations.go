package wiring

import (
	"net/http"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/causes"
	"github.com/goconsumer/consumer/internal/ops/doctor"
	"github.com/goconsumer/consumer/internal/ops/limits"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/ops/move"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/ops/webhook"
)

// A caller passes the result of one of these methods to an operation. They are methods and no fields, so that a program
// links only the operations that it calls.

// ForManage returns what the changes to jobs use.
func (s *Service) ForManage() *manage.Deps {
	return &manage.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Queues: s.Queues, Publishers: s.Publishers, Features: s.Features,
		Addresses: s.Addresses, Checkpoints: s.Checkpoints, Inserts: s.Inserts, Outbox: s.Outbox, Tracking: s.Tracking, Tracker: s.Tracker,
	}
}

// ForMove returns what a move between queues uses.
func (s *Service) ForMove() *move.Deps {
	return &move.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Queues: s.Queues, Publishers: s.Publishers, Features: s.Features,
		Addresses: s.Addresses, Fleet: s.Fleet, Tracker: s.Tracker,
	}
}

// ForLimits returns what the operations on limits use.
func (s *Service) ForLimits() *limits.Deps {
	return &limits.Deps{
		Settings: s.Settings, Stores: s.Stores, Concurrency: s.Concurrency, KeyLimits: s.KeyLimits, Manifests: s.Manifests, Waiting: s.Waiting,
	}
}

// ForObserve returns what the counts are read from.
func (s *Service) ForObserve() *observe.Deps {
	return &observe.Deps{
		Settings: s.Settings, Connections: s.Connections, Queues: s.Queues, Runner: s.Runner,
		Fleet: s.Fleet, History: s.History, Tracker: s.Tracker,
	}
}

// ForCauses returns what the report of failures uses.
func (s *Service) ForCauses() *causes.Deps {
	return &causes.Deps{Settings: s.Settings, Breakers: s.Breakers, Fleet: s.Fleet, Manage: s.ForManage()}
}

// ForDoctor returns what the doctor uses.
func (s *Service) ForDoctor() *doctor.Deps {
	return &doctor.Deps{Roles: s.Roles, Observe: s.ForObserve()}
}

// ForStatus returns what the status check reads.
func (s *Service) ForStatus() *status.Deps {
	return &status.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Queues: s.Queues,
		Addresses: s.Addresses, Breakers: s.Breakers, Databases: s.Databases, Fleet: s.Fleet, History: s.History, Inserts: s.Inserts,
		Outcomes: s.Outcomes, Schedules: s.Schedules, Tracking: s.Tracking, Workflows: s.Workflows, Tracker: s.Tracker,
		Observe: s.ForObserve(),
	}
}

// ForWebhook returns what the notifications use.
func (s *Service) ForWebhook() *webhook.Deps {
	return &webhook.Deps{Settings: s.Settings, Stores: s.Stores, Outcomes: s.Outcomes, Status: s.ForStatus()}
}

// Notifications makes a host serve the config's notify.url. A nil transport is http.DefaultTransport.
func Notifications(transport http.RoundTripper) Extra {
	return func(s *Service) (host.Attachment, error) { return webhook.Attachment(s.ForWebhook(), transport), nil }
}
