package webhook

import (
	"context"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/internal/wiring"
)

const annotateTimeout = time.Second

// Annotate adds to a summary when the sender first saw each incident, and until when it is silenced. The summary
// stands without that, so an error of the store is ignored.
func Annotate(ctx context.Context, s *wiring.Service, summary status.Summary) status.Summary {
	url := s.Config().NotifyURL
	store, _, err := s.Stores.FleetStore()
	if url == "" || len(summary.Problems) == 0 || err != nil || status.HasTimedOut(summary) {
		return summary
	}
	ctx, cancel := context.WithTimeout(ctx, annotateTimeout)
	defer cancel()
	store = store.Quiet()
	entries, _ := state.ReadReports[entry](ctx, store, entriesOf(s, url))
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
