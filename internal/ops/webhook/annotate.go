package webhook

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/state"
)

const annotateTimeout = time.Second

// Annotate adds to a summary when the sender first saw each incident, and until when it is silenced. The summary
// stands without that, so an error of the store is ignored.
func Annotate(ctx context.Context, stores *host.Stores, summary status.Summary) status.Summary {
	url := stores.Config().NotifyURL
	store, _, err := stores.FleetStore()
	if url == "" || len(summary.Problems) == 0 || err != nil || status.HasTimedOut(summary) {
		return summary
	}
	ctx, cancel := context.WithTimeout(ctx, annotateTimeout)
	defer cancel()
	store = store.Quiet()
	entries, _ := state.ReadReports[entry](ctx, store, entriesOf(stores.Settings, url))
	silences, _ := readSilences(ctx, store, silencesOf(url))
	return status.Amend(summary, func(problems []status.Problem) {
		own := newEntry(problems, time.Time{}, summary.At)
		for _, stored := range entries {
			if stored.Value.EndedAt.IsZero() && stored.Value.hasAny(problems) {
				own = stored.Value
			}
		}
		silenced := slices.IndexFunc(silences, func(s silence) bool { return s.covers(own) })
		for i := range problems {
			problems[i].Since = status.Earlier(problems[i].Since, own.OpenedAt)
			if silenced >= 0 {
				problems[i].SilencedUntil = silences[silenced].until
			}
		}
	})
}
