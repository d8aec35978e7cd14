// Package wiring builds a program from its config: first the roles of package host, then the features. It also
// gives each operation the parts that it uses.
package wiring

import (
	"context"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/breaker"
	"github.com/goconsumer/consumer/internal/feature/checkpoint"
	"github.com/goconsumer/consumer/internal/feature/concurrency"
	"github.com/goconsumer/consumer/internal/feature/connloss"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/feature/debounce"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/history"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/inserts"
	"github.com/goconsumer/consumer/internal/feature/jobtypes"
	"github.com/goconsumer/consumer/internal/feature/keycheck"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/feature/manifest"
	"github.com/goconsumer/consumer/internal/feature/outbox"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/feature/ratelimit"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/schedule"
	"github.com/goconsumer/consumer/internal/feature/tracing"
	trackingfeature "github.com/goconsumer/consumer/internal/feature/tracking"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/feature/waiting"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// Service lists the parts of a program, for its callers. No role, feature or operation can reach it.
type Service struct {
	*host.Roles

	Addresses   *addresses.Book
	Audit       *audit.Trail
	Breakers    *breaker.Breakers
	Checkpoints *checkpoint.Feature
	Concurrency *concurrency.Feature
	Databases   *databases.Pools
	Fleet       *fleet.Feature
	History     *history.Feature
	Idempotency *idempotency.Feature
	Inserts     *inserts.Feature
	KeyLimits   *keylimit.Feature
	Manifests   *manifest.Feature
	Outbox      *outbox.Feature
	Outcomes    *outcome.Feature
	Reconciler  *reconcile.Reconciler
	Schedules   *schedule.Feature
	Tracing     *tracing.Feature
	Tracking    *trackingfeature.Feature
	Unique      *unique.Feature
	Waiting     *waiting.Feature
	Workflows   *workflow.Workflows

	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
	// TxRecorder is nil unless package consumertest runs the program.
	TxRecorder testdriver.TxRecorder

	ownsDrivers bool
	calls       calls
}

// Options configure a Service.
type Options struct {
	host.Options
	Databases databases.Options
	// Outer are attached before the features that every program has, and Inner after them.
	Outer, Inner []Extra
}

// Extra is a part that only some programs link, such as tracing or notifications. It must not wait for a server.
type Extra func(*Service) (host.Attachment, error)

// OnRoles returns an Extra that uses no feature.
func OnRoles(attach func(*host.Roles) (host.Attachment, error)) Extra {
	return func(s *Service) (host.Attachment, error) { return attach(s.Roles) }
}

// Open builds a program and attaches its features. It does not contact any server.
func Open(cfg *config.Config, opts Options) (*Service, error) {
	s, err := Build(cfg, opts)
	if err != nil {
		return nil, err
	}
	err = s.attachExtras(opts.Outer)
	if err == nil {
		s.Features.Attach(s.Attachments()...)
		err = s.attachExtras(opts.Inner)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Build creates the roles and the features, without attaching those. Each feature comes after those that it uses.
func Build(cfg *config.Config, opts Options) (*Service, error) {
	roles, err := host.Open(cfg, opts.Options)
	if err != nil {
		return nil, err
	}
	s := &Service{Roles: roles, ownsDrivers: len(opts.Transports) > 0}
	s.calls.closed, s.calls.markClosed = context.WithCancel(context.Background())
	s.Features.Attach(host.Attachment{Name: "client", Context: s.Context})
	s.Fleet, s.Addresses = newAddresses(roles)
	s.Reconciler = reconcile.New(reconcile.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Queues: s.Queues, Addresses: s.Addresses, Fleet: s.Fleet,
	})
	s.Tracking, err = trackingfeature.New(trackingfeature.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Publishers: s.Publishers,
		Queues: s.Queues, Runner: s.Runner, Features: s.Features, Fleet: s.Fleet, Reconciler: s.Reconciler,
	})
	if err != nil {
		roles.Close()
		return nil, err
	}
	s.Tracker = s.Tracking.Tracker
	s.Audit = audit.New(s.Logger(), func() *host.Stores { return s.Stores })
	s.Tracing = tracing.New(tracing.Deps{Settings: s.Settings, Connections: s.Connections})
	s.Manifests = manifest.New(manifest.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Publishers: s.Publishers,
		Queues: s.Queues, Runner: s.Runner, Tracking: s.Tracking,
	})
	s.Unique = unique.New(unique.Deps{
		Settings: s.Settings, Stores: s.Stores, Queues: s.Queues, Reconciler: s.Reconciler, IsTracked: s.Tracker != nil,
	})
	s.Idempotency = idempotency.New(idempotency.Deps{Settings: s.Settings, Stores: s.Stores, Reconciler: s.Reconciler})
	s.Breakers = breaker.New(breaker.Deps{Settings: s.Settings, Stores: s.Stores, Runner: s.Runner, Tracker: s.Tracker})
	s.Waiting = waiting.New(waiting.Deps{Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Tracker: s.Tracker})
	s.KeyLimits = keylimit.New(keylimit.Deps{Settings: s.Settings, Stores: s.Stores, Runner: s.Runner, Fleet: s.Fleet, Waiting: s.Waiting})
	s.Concurrency = concurrency.New(concurrency.Deps{Settings: s.Settings, Stores: s.Stores, Queues: s.Queues, Waiting: s.Waiting, KeyLimits: s.KeyLimits})
	s.Inserts = inserts.New(inserts.Deps{
		Settings: s.Settings, Connections: s.Connections, Publishers: s.Publishers, Features: s.Features,
		Tracking: s.Tracking, Unique: s.Unique, Tracker: s.Tracker,
	})
	s.Workflows = workflow.New(workflow.Deps{
		Settings: s.Settings, Stores: s.Stores, Publishers: s.Publishers, Queues: s.Queues,
		Fleet: s.Fleet, Reconciler: s.Reconciler, Tracing: s.Tracing, Inserts: s.Inserts, Idempotency: s.Idempotency, Tracker: s.Tracker,
	})
	s.Checkpoints = checkpoint.New(checkpoint.Deps{Settings: s.Settings, Stores: s.Stores})
	s.Databases = databases.New(databases.Deps{Settings: s.Settings, Connections: s.Connections}, opts.Databases)
	s.History = history.New(history.Deps{Settings: s.Settings, Stores: s.Stores, Queues: s.Queues, Runner: s.Runner})
	s.Outbox = outbox.New(outbox.Deps{
		Settings: s.Settings, Inserts: s.Inserts, Publishers: s.Publishers, Databases: s.Databases,
		History: s.History, Tracing: s.Tracing, Tracker: s.Tracker,
	})
	s.Schedules = schedule.New(schedule.Deps{
		Settings: s.Settings, Connections: s.Connections, Stores: s.Stores, Publishers: s.Publishers,
		Manifests: s.Manifests, Runner: s.Runner, Fleet: s.Fleet,
	})
	s.Outcomes = outcome.New(outcome.Deps{Settings: s.Settings, Stores: s.Stores})
	return s, nil
}

// newAddresses builds the address book, and the fleet that it asks. A reload does so for its new config too.
func newAddresses(r *host.Roles) (*fleet.Feature, *addresses.Book) {
	hosts := fleet.New(fleet.Deps{
		Settings: r.Settings, Connections: r.Connections, Stores: r.Stores, Queues: r.Queues, Runner: r.Runner, Features: r.Features,
	})
	return hosts, addresses.New(addresses.Deps{
		Settings: r.Settings, Connections: r.Connections, Stores: r.Stores, Publishers: r.Publishers,
		Queues: r.Queues, Runner: r.Runner, Fleet: hosts,
	})
}

// Attachments returns the hooks of the features that every program has, outermost first. That is the order
// of admission and of publish interceptors; an Attachment says which it must follow. Call it only once, because features
// join the reconciler here.
func (s *Service) Attachments() []host.Attachment {
	return []host.Attachment{
		s.Audit.Attachment(),
		s.Addresses.Attachment(),
		{Name: "fan-out", Refuse: s.checkFanOut},
		s.Manifests.Attachment(),
		s.Reconciler.Attachment(),
		s.Inserts.KeysAttachment(),
		s.Tracking.Attachment(),
		s.Tracking.WorkersAttachment(),
		s.Unique.Attachment(),
		debounce.Attachment(debounce.Deps{Settings: s.Settings, Stores: s.Stores}),
		s.Idempotency.Attachment(),
		keycheck.Attachment(s.Logger()),
		s.Breakers.Attachment(),
		s.KeyLimits.Attachment(),
		s.Concurrency.Attachment(),
		ratelimit.Attachment(ratelimit.Deps{Stores: s.Stores, KeyLimits: s.KeyLimits}),
		s.Workflows.Attachment(),
		s.Checkpoints.Attachment(),
		connloss.Attachment(connloss.Deps{Settings: s.Settings, Stores: s.Stores}),
		s.Databases.Attachment(),
		s.Outbox.Attachment(),
		s.Inserts.Attachment(),
		s.Schedules.Attachment(),
		s.Fleet.Attachment(),
		jobtypes.Attachment(jobtypes.Deps{Settings: s.Settings, Stores: s.Stores, Runner: s.Runner}),
		s.History.Attachment(),
		s.Outcomes.Attachment(),
		s.Waiting.Attachment(),
	}
}

func (s *Service) attachExtras(extras []Extra) error {
	for _, extra := range extras {
		attachment, err := extra(s)
		if err != nil {
			return err
		}
		s.Features.Attach(attachment)
	}
	return nil
}

func (s *Service) checkFanOut(ctx context.Context, next *host.Roles, p *config.Process) error {
	book := s.Addresses
	if next != nil {
		_, book = newAddresses(next)
	}
	return book.CheckFanOut(ctx, p)
}
