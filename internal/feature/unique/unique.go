// Package unique rejects a publish whose meta.uniqueKey a job of its type has used within its window, or
// keeps because it has not finished.
package unique

import (
	"cmp"
	"context"
	"slices"
	"sync"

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

// Feature refuses a job whose unique key is taken.
type Feature struct {
	Deps
	watcher *watcher
}

// New returns the feature of a program.
func New(deps Deps) *Feature {
	f := &Feature{Deps: deps}
	f.watcher = newWatcher(f)
	return f
}

// Attachment implements unique jobs. List it after tracking.
func (f *Feature) Attachment() host.Attachment {
	var warn sync.Once
	w := f.watcher
	f.Reconciler.Join(w.participant())
	a := host.Attachment{Name: "unique"}
	a.Changes = w.answerChange
	a.Extend = func(p *config.Process) core.Extension {
		var stage *core.Stage
		if f.StateConfig().State != nil {
			stage = &core.Stage{Applies: hasOwner, Complete: func(ctx context.Context, tickets []*core.Ticket) {
				if store, err := f.Stores.State(); err == nil { // otherwise no key was taken
					claims, changes := outcomes(tickets, p, f.Queues.Subscribers(p.Name), f.IsTracked)
					store.Leases.Record(ctx, claims...)
					_ = w.apply(ctx, changes...) // the changes stay pending if this fails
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
				k := keys{store: store, watch: w.list, process: p.Name, orderBy: p.OrderBy, untilFinished: p.UniqueUntilFinished}
				return k.publish(ctx, jobs, cmp.Or(p.UniqueWindow, config.DefaultUniqueWindow), next)
			}
		}}
	}
	return a
}

func storeKey(process string, job *core.Job) string {
	return state.Key("unique", process, duplicate.Typed(job, job.Meta.Text("uniqueKey")))
}
