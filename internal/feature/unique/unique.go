// Package unique rejects a publish whose meta.uniqueKey a job of its type has used within its window, or
// keeps because it has not finished.
package unique

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/reconcile"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/state/writer"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface {
		State() (*state.Store, error)
		Writer() *writer.Writer
	}
	Queues     interface{ Subscribers(name string) []string }
	Reconciler interface {
		Join(reconcile.Participant) *reconcile.Reconciler
	}
	// IsTracked tells whether jobs have records.
	IsTracked bool
}

// Feature refuses a job whose unique key is taken. It also frees the keys of jobs that have left their queue
// without a worker that would do so.
type Feature struct {
	Deps
	// pending has the changes that the store has missed.
	pending *writer.Queue[change]
	// expiredAt belongs to the loop of the reconciler.
	expiredAt time.Time
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps}
	f.pending = writer.NewQueue(f.Stores.Writer(), writer.Policy{MaxRetry: retryInterval}, writer.Bounds{Pending: maxPending, Batch: maxPending / 10}, f.write)
	return f
}

// Attachment implements unique jobs. List it after tracking.
func (f *Feature) Attachment() host.Attachment {
	var warn sync.Once
	f.Reconciler.Join(reconcile.Participant{Processes: f.processes, Overdue: f.overdue, Act: f.free})
	a := host.Attachment{Name: "unique", Changes: f.answerChange}
	a.Extend = func(p *config.Process) core.Extension {
		var stage *core.Stage
		if f.StateConfig().State != nil {
			stage = &core.Stage{Applies: hasOwner, Complete: func(ctx context.Context, tickets []*core.Ticket) {
				if store, err := f.Stores.State(); err == nil { // otherwise no key was taken
					claims, changes := outcomes(tickets, p, f.Queues.Subscribers(p.Name), f.IsTracked)
					store.Leases.Record(ctx, claims...)
					_ = f.apply(ctx, changes...) // the changes stay pending if this fails
				}
			}}
			stage.Confirm = func(ctx context.Context, tickets []*core.Ticket) error {
				if store, err := f.Stores.State(); err == nil {
					return store.Leases.Confirm(ctx, tickets)
				}
				return nil
			}
		}
		return core.Extension{Stage: stage, Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				if !slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return duplicate.UniqueKey(out.Job) != "" }) {
					return next(ctx, jobs)
				}
				if f.Config().State == nil {
					warn.Do(func() {
						f.Logger().Warn("unique.ignored", "process", p.Name, "detail", "meta.uniqueKey has no effect without a state store")
					})
					return next(ctx, jobs)
				}
				store, err := f.Stores.State()
				if err != nil {
					return slices.Repeat([]error{err}, len(jobs))
				}
				k := keys{store: store, watch: f.list, process: p.Name, orderBy: p.OrderBy, untilFinished: p.UniqueUntilFinished}
				return k.publish(ctx, jobs, cmp.Or(p.UniqueWindow, config.DefaultUniqueWindow), next)
			}
		}}
	}
	return a
}

func storeKey(process string, job *core.Job) string {
	return state.Key("unique", process, duplicate.Typed(job, job.Meta.Text("uniqueKey")))
}
