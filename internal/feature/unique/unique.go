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
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
	"github.com/goconsumer/consumer/internal/state"
)

// Feature implements unique jobs. List it after tracking.
func Feature(s *host.Service) (host.Attachment, error) {
	_, tracked := host.Lookup[*track.Tracker](s)
	var warn sync.Once
	w := newWatcher(s)
	reconcile.Join(s, w.participant())
	a := host.Attachment{Name: "unique"}
	a.Value = w
	a.Changes = w.answerChange
	a.Extend = func(p *config.Process) core.Extension {
		var stage *core.Stage
		if s.StateConfig().State != nil {
			stage = &core.Stage{Applies: hasOwner, Complete: func(ctx context.Context, tickets []*core.Ticket) {
				if store, err := s.State(); err == nil { // otherwise no key was taken
					claims, changes := outcomes(tickets, p, s.Subscribers(p.Name), tracked)
					store.Record(ctx, claims...)
					_ = w.apply(ctx, changes...) // the changes stay pending if this fails
				}
			}}
			stage.Confirm = func(ctx context.Context, tickets []*core.Ticket) error {
				if store, err := s.State(); err == nil {
					return store.Confirm(ctx, tickets)
				}
				return nil
			}
		}
		return core.Extension{Stage: stage, Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				if !slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return duplicate.UniqueKey(out.Job) != "" }) {
					return next(ctx, jobs)
				}
				if s.Config().State == nil {
					warn.Do(func() {
						s.Logger().Warn("unique.ignored", "process", p.Name, "detail", "meta.uniqueKey has no effect without a state store")
					})
					return next(ctx, jobs)
				}
				store, err := s.State()
				if err != nil {
					return slices.Repeat([]error{err}, len(jobs))
				}
				k := keys{store: store, watch: w.list, process: p.Name, orderBy: p.OrderBy, untilFinished: p.UniqueUntilFinished}
				return k.publish(ctx, jobs, cmp.Or(p.UniqueWindow, config.DefaultUniqueWindow), next)
			}
		}}
	}
	return a, nil
}

func storeKey(process string, job *core.Job) string {
	return state.Key("unique", process, duplicate.Typed(job, job.Meta.Text("uniqueKey")))
}
