package consume

import (
	"context"
	"slices"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/transport/postgres/internal/broker"
	"github.com/goconsumer/consumer/transport/postgres/internal/lease"
)

// recoverer requeues the orphans in the queues of a driver's sources. It is apart from the keeper, because
// its scans can be slow.
type recoverer struct {
	group   *Group
	db      *broker.Database
	hurried chan struct{} // capacity 1
}

func newRecoverer(g *Group) *recoverer {
	return &recoverer{group: g, db: g.db, hurried: make(chan struct{}, 1)}
}

// Hurry asks for a round soon.
func (r *recoverer) Hurry() { notify.Wake(r.hurried) }

func (r *recoverer) run(ctx context.Context) {
	var outage warn.Outage
	for next := lease.Forever; pause(ctx, next, r.hurried); {
		sources := r.group.Sources.All()
		next = renewalInterval(sources)
		if len(sources) == 0 {
			continue
		}
		err := r.recover(ctx, sources)
		if ctx.Err() == nil {
			sources[0].logRecovery(&outage, r.db.Wrap("recover jobs", err))
		}
	}
}

func (r *recoverer) recover(ctx context.Context, sources []*Source) error {
	// A source gives up its lost leases in Receive, which is not called while it has no free slot.
	for _, s := range sources {
		err := s.giveUpLostLeases(ctx)
		if err != nil {
			return err
		}
	}
	keyed := slices.DeleteFunc(slices.Clone(sources), func(s *Source) bool { return s.Keys == nil })
	return lease.RequeueAllOrphans(ctx, r.db.Work, queuesOf(sources), queuesOf(keyed), func(o lease.Orphans) {
		first := sources[slices.IndexFunc(sources, func(s *Source) bool { return s.Binding.Queue == o.Queue })]
		first.Cursor.Rewind()
		r.group.watcher.announce(o.Queue)
		if !o.Crashed {
			return
		}
		first.warn("jobs of a consumer that is gone were recovered", "lease", o.Owner, "jobs", o.Count)
		first.health.whileOpen(func(n core.Notices) {
			n.Event(&core.Event{Kind: core.EventRedelivered, Cause: "orphan", Reason: strconv.FormatInt(o.Owner, 10), N: o.Count})
		})
	})
}
