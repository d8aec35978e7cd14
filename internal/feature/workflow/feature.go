// Package workflow runs graphs of jobs. The store has the state of every step, and derives all
// transitions. The caller of a change publishes the steps that it releases. Hosts take over
// publishes and work whose leases have expired, and reconcile the steps with their queues.
package workflow

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/warn"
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

// closeWait is how long finish waits for publishes. Other hosts repeat the rest.
const closeWait = time.Second

// Workflows has the operations on the workflows of one program.
type Workflows struct {
	Deps
	changed chan struct{} // wakes an idle poller
	inUse   atomic.Bool   // A workflow may be stored, so the poller needs no waking.
	metrics metrics
	// confirmed has the published steps that the store has not been told of.
	confirmed *writer.Queue[publishedSteps]

	// work has the context of the background work.
	work       wait.Scope
	background sync.WaitGroup

	mu     sync.Mutex
	store  model.Store // nil until the first use
	closed bool
	// failedAt has the time of the latest failed publish of each process. A successful publish removes it.
	failedAt map[string]time.Time
	// dead caches the latest search of each process's dead letters.
	dead          map[string]deadSteps
	evictLoggedAt time.Time

	warnings     *warn.Log
	runs         runs
	early        earlyAdmissions
	earlyReports *writer.Stream

	reconciler *reconcile.Reconciler
	watched    atomic.Pointer[[]string]
	// workersReportedAt belongs to the poller.
	workersReportedAt time.Time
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
	Idempotency *idempotency.Feature
	// Tracker is nil if tracking is off.
	Tracker *track.Tracker
}

// New returns the workflows of a program.
func New(deps Deps) *Workflows {
	w := &Workflows{
		Deps: deps, warnings: warn.New(deps.Logger()), changed: make(chan struct{}, 1),
		failedAt: map[string]time.Time{}, dead: map[string]deadSteps{},
	}
	writes := deps.Stores.Writer()
	w.confirmed = writer.NewQueue(writes, writer.Policy{Delay: confirmDelay}, writer.Bounds{Pending: maxUnconfirmed, Batch: maxUnconfirmed}, w.confirmAll)
	w.earlyReports = writes.Stream(writer.Policy{Delay: earlyWait}, w.reportEarly)
	w.watched.Store(new([]string))
	return w
}

// Attachment runs the steps of workflows in every process. List it after idempotency.
func (w *Workflows) Attachment() host.Attachment {
	w.reconciler = w.Reconciler.Join(w.participant())
	if w.Idempotency != nil {
		w.Idempotency.Marking.Delegate(isStep)
	}
	a := host.FollowConfig(w.Settings, "workflows", func(cfg *config.Config) bool { return cfg.State != nil }, w.poll)
	a.Finish = w.finish
	a.Stalls = w.stalls
	a.Jobs = host.CountHooks{Recount: w.recount}
	a.Changes = w.answerChange
	a.Metrics = w.metrics.read
	a.Extend = func(p *config.Process) core.Extension {
		steps := stage{Workflows: w, process: p.Name}
		if w.Idempotency != nil {
			steps.idempotentIn = p
		}
		return core.Extension{Stage: steps.hooks(), Middleware: w.middleware}
	}
	return a
}

// Ready returns w, and an error if the program has no store for workflows. It does not contact the store.
func (w *Workflows) Ready() (*Workflows, error) {
	_, err := w.open()
	return w, err
}

// open returns a store with its own health, so that errors here never delay a job that is no step.
func (w *Workflows) open() (model.Store, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.store != nil {
		return w.store, nil
	}
	shared, err := w.Stores.HostsState("workflows")
	if err == nil {
		w.store = storeOn(shared.Separate("workflows"))
	}
	return w.store, err
}

// spawn runs f in the background. During finish it reports false instead.
func (w *Workflows) spawn(f func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		w.background.Go(f)
	}
	return !w.closed
}

func (w *Workflows) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	defer context.AfterFunc(ctx, w.work.Cancel)()
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.background.Wait()
	w.work.Renew()
	w.mu.Lock()
	w.closed = false
	w.mu.Unlock()
	return nil
}

func storeOn(shared *state.Store) model.Store {
	if shared.HasTables() {
		return tablestore.New(shared)
	}
	return redisstore.New(shared)
}
