// Package debounce runs only the last job of a burst.
//
// Every job goes to its broker, with the quiet period as its delay. The store decides which run:
//
//	publish:   number ─► broker ─► confirm
//	delivery:  admit ─► lease ─► handler ─► finish
//
// number gives the job a sequence number from the store's clock, and confirm makes it the key's
// latest unless a higher number is. admit discards only a job with a lower number than the latest.
// A job is therefore never discarded for one that the broker lacks or that was published before
// it, whichever write is late or lost.
package debounce

import (
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/state"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Stores interface{ State() (*state.Store, error) }
}

// Attachment implements meta.debounceKey. List it after tracking, which records the delays that it
// sets, and before the limits, so that a superseded job uses none.
func Attachment(deps Deps) host.Attachment {
	return host.Attachment{Name: "debounce", Changes: deps.answerChange, Extend: func(p *config.Process) core.Extension {
		extension := (&keys{open: deps.Stores.State, process: p.Name, defaults: p.Debounce}).extension()
		if deps.StateConfig().State == nil {
			extension.Stage = nil // the publisher stays open if a reload adds a store
		}
		return extension
	}}
}

func (k *keys) extension() core.Extension {
	return core.Extension{
		Stage: &core.Stage{Applies: hasKey, Admit: k.admit, Release: k.release, Complete: k.complete},
		Publish: func(next core.PublishFunc) core.PublishFunc {
			return func(ctx context.Context, jobs []core.Outgoing) []error {
				if !slices.ContainsFunc(jobs, func(out core.Outgoing) bool { return isDebounced(out.Job) }) {
					return next(ctx, jobs)
				}
				return k.publish(ctx, jobs, next)
			}
		},
	}
}
