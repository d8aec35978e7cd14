package tracking

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
	"github.com/goconsumer/consumer/internal/shared/recordlink"
)

// programLink keeps the embedded field unexported.
type programLink = recordlink.Link //nolint:unused // Another package calls its promoted method.

func (t *Tracker) offerCalls() {
	calls := recordlink.Of(t)
	calls.Edited = t.edited
	calls.Processes = func(ctx context.Context) ([]string, error) {
		names, err := t.store.Processes(ctx)
		return names, storeError(err)
	}
}

func (t *Tracker) edited(ctx context.Context, process string, old, edited *core.Job) error {
	before, after := t.subjectOf(process, old), t.subjectOf(process, edited)
	return storeError(t.store.modify(ctx, []string{old.ID}, func(n *jobrecord.Entry) {
		for _, e := range n.VisibleIn(process) {
			p := e.Current()
			if p == nil || !p.Matches(&before.Identity) {
				continue
			}
			p.Tag = after.Tag // A foreign job is known by its content.
			e.Envelope = after.StoredEnvelope()
			e.HasPayload = after.HasPayload
			t.rules.Touch(e, time.Now())
		}
	}))
}
