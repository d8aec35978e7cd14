// Package workflow runs graphs of jobs. The store has the state of every step, and derives all
// transitions. The caller of a change publishes the steps that it releases. Hosts take over
// publishes and work whose leases have expired, and reconcile the steps with their queues.
package workflow

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/config"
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

// closeWait is how long Close waits for publishes. Other hosts repeat the rest.
const closeWait = time.Second

// Workflows has the operations on the workflows of one Service.
type Workflows struct {
	service *host.Service
	tracker *track.Tracker // nil if tracking is off
	changed chan struct{}  // wakes an idle poller
	inUse   atomic.Bool    // A workflow may be stored, so the poller needs no waking.
	metrics metrics
	// confirmed has the published steps that the store has not been told of.
	confirmed *writer.Queue[publishedSteps]

	// ctx is the context of the background work. Close ends it.
	ctx        context.Context
	stop       context.CancelFunc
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

// Feature runs the steps of workflows in every process, and makes Of work. List it after idempotency.
func Feature(s *host.Service) (host.Attachment, error) {
	w := &Workflows{
		warnings: warn.New(s.Logger()),
		service:  s, changed: make(chan struct{}, 1),
		failedAt: map[string]time.Time{}, dead: map[string]deadSteps{},
	}
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.confirmed = writer.NewQueue(s.Writer(), writer.Policy{Delay: confirmDelay}, writer.Bounds{Pending: maxUnconfirmed, Batch: maxUnconfirmed}, w.confirmAll)
	w.earlyReports = s.Writer().Stream(writer.Policy{Delay: earlyWait}, w.reportEarly)
	w.watched.Store(new([]string))
	w.reconciler = reconcile.Join(s, w.participant())
	w.tracker, _ = host.Lookup[*track.Tracker](s)
	marking, hasIdempotency := host.Lookup[*idempotency.Marking](s)
	if hasIdempotency {
		marking.Delegate(isStep)
	}
	a := host.FollowConfig(s, "workflows", func(cfg *config.Config) bool { return cfg.State != nil }, w.poll)
	a.Value = w
	a.Close = w.close
	a.Stalls = w.stalls
	a.Jobs = host.CountHooks{Recount: w.recount}
	a.Changes = w.answerChange
	a.Metrics = s.WithHostLabel(w.metrics.read)
	a.Extend = func(p *config.Process) core.Extension {
		steps := stage{Workflows: w, process: p.Name}
		if hasIdempotency {
			steps.idempotentIn = p
		}
		return core.Extension{Stage: steps.hooks(), Middleware: w.middleware}
	}
	return a, nil
}

// Of returns the workflows of a Service. It does not contact the store.
func Of(s *host.Service) (*Workflows, error) {
	w, attached := host.Lookup[*Workflows](s)
	if !attached {
		return nil, host.Errorf(errors.ErrUnsupported, "this program has no workflows")
	}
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
	shared, err := w.service.HostsState("workflows")
	if err == nil {
		w.store = storeOn(shared.Separate("workflows"))
	}
	return w.store, err
}

// spawn runs f in the background. After Close it reports false instead.
func (w *Workflows) spawn(f func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.closed {
		w.background.Go(f)
	}
	return !w.closed
}

func (w *Workflows) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	defer context.AfterFunc(ctx, w.stop)()
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.background.Wait()
	w.stop()
	return nil
}

func storeOn(shared *state.Store) model.Store {
	if shared.HasTables() {
		return tablestore.New(shared)
	}
	return redisstore.New(shared)
}
