package inserts

import (
	"cmp"
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/duplicate"
)

// reviewing is the context key that marks the publishes of a review, which pass the same interceptors as any other.
type reviewing struct{}

// KeysAttachment makes a publish with a unique or debounce key first review the committed jobs that may have that
// key. They came earlier, but have not taken it yet. List it before the features of those keys.
func (f *Feature) KeysAttachment() host.Attachment {
	return host.Attachment{Name: "inserted keys", Extend: func(p *config.Process) core.Extension {
		if f.Config().State == nil || f.Connections.InserterOf(p) == nil {
			return core.Extension{}
		}
		return core.Extension{Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				f.reviewEarlier(ctx, p, jobs)
				return next(ctx, jobs)
			}
		}}
	}}
}

// reviewEarlier ignores an error, which the publish then meets too.
func (f *Feature) reviewEarlier(ctx context.Context, p *config.Process, jobs []core.Outgoing) {
	var keys []string
	for _, out := range jobs {
		if key := cmp.Or(duplicate.UniqueKey(out.Job), duplicate.DebounceKey(out.Job)); key != "" {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 || ctx.Value(reviewing{}) != nil {
		return
	}
	selection := brokerops.Selection{Binding: f.Binding(p), Held: true, Now: true}
	if len(keys) == 1 {
		selection.Text = keys[0]
	}
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	f.reviewUntilFound(ctx, f.Tracker, p, selection)
}
