// Package workflow runs graphs of jobs. The store has the state of every step, and derives all
// transitions. The caller of a change publishes the steps that it releases. Hosts take over
// publishes and work whose leases have expired, and reconcile the steps with their queues.
package workflow

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/feature/idempotency"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/feature/workflow/redisstore"
	"github.com/goconsumer/consumer/internal/feature/workflow/tablestore"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Workflows changes the workflows of a program. Its parts call only those that are listed before them.
type Workflows struct {
	*source
	Read      *Reader
	runs      *runs
	driver    *driver
	poller    *poller
	Submitter *Submitter
}

// source gives all parts their dependencies and the store.
type source struct {
	Deps
	// work has the context of the background work.
	work wait.Scope

	opening sync.Mutex
	store   model.Store // nil until the first use
}

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		HostsState(feature string) (*state.Store, error)
		Poll(ctx context.Context, pause time.Duration, woken <-chan struct{}, step func() time.Duration)
		State() (*state.Store, error)
		WasEmpty(tableName string) (age time.Duration, wasEmpty bool)
		Writer() *writer.Writer
	}
	Publishers interface {
		CheckJob(*config.Process, core.Outgoing) error
		Create(context.Context, []host.NewJob, func(context.Context) error) error
		ForwardAlone(ctx context.Context, name string, jobs []core.Outgoing) []error
		Intercepts() bool
	}
	Queues interface {
		AllDeadStores(ctx context.Context, name string) []deadletter.Store
	}
	Fleet interface {
		ReadWorkers(context.Context) (workers []fleet.Worker, seesAll bool)
	}
	Reconciler interface {
		Join(reconcile.Participant) *reconcile.Reconciler
	}
	Tracing interface {
		StartWorkflow(ctx context.Context, id string, name string) (map[string]string, func())
	}
	Inserts interface {
		Accept(brokerops.RequestKind, func(ctx context.Context, body []byte) error)
		CarryOut(ctx context.Context, kind brokerops.RequestKind, subject string)
		Join(database.Tx, *config.Process) (brokerops.Transaction, error)
	}
	Idempotency *idempotency.Feature
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// New returns the workflows of a program.
func New(deps Deps) *Workflows {
	s := &source{Deps: deps}
	w := &Workflows{source: s, Read: &Reader{s}, runs: &runs{source: s}}
	w.driver = newDriver(s, w.runs)
	w.poller = &poller{source: s, driver: w.driver, changed: make(chan struct{}, 1)}
	w.poller.watched.Store(new([]string))
	w.Submitter = &Submitter{source: s, read: w.Read, driver: w.driver, poller: w.poller, warnings: warn.New(deps.Logger())}
	deps.Inserts.Accept(brokerops.WorkflowRequest, w.Submitter.applyRequest)
	return w
}

// Attachment runs the steps of workflows in every process. List it after idempotency.
func (w *Workflows) Attachment() host.Attachment {
	w.poller.reconciler = w.Reconciler.Join(w.poller.participant())
	if w.Idempotency != nil {
		w.Idempotency.Delegate(isStep)
	}
	a := host.FollowConfig(w.Settings, "workflows", func(cfg *config.Config) bool { return cfg.State != nil }, w.poller.poll)
	a.Finish = w.driver.finish
	a.Stalls = w.Read.stalls
	a.Jobs = host.CountHooks{Recount: w.Read.recount}
	a.Changes = w.answerChange
	a.Metrics = w.poller.metrics.read
	a.Extend = func(p *config.Process) core.Extension {
		steps := stage{Workflows: w, process: p.Name}
		if w.Idempotency != nil {
			steps.idempotentIn = p
		}
		return core.Extension{Stage: steps.hooks(), Middleware: w.runs.middleware}
	}
	return a
}

// Ready returns w, and an error if the program has no store for workflows. It does not contact the store.
func (w *Workflows) Ready() (*Workflows, error) {
	_, err := w.open()
	return w, err
}

// open returns a store with its own health, so that errors here never delay a job that is no step.
func (s *source) open() (model.Store, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.store != nil {
		return s.store, nil
	}
	shared, err := s.Stores.HostsState("workflows")
	if err == nil {
		s.store = storeOn(shared.Separate("workflows"))
	}
	return s.store, err
}

func storeOn(shared *state.Store) model.Store {
	if shared.HasTables() {
		return tablestore.New(shared)
	}
	return redisstore.New(shared)
}
