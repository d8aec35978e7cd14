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
	// An entry is what the sender has stored about one incident, which is a group of related problems.
	entries, _ := state.ReadReports[entry](ctx, store, entriesOf(stores.Settings, url))
	silences, _ := readSilences(ctx, store, silencesOf(url))
	// Amend calls back once for each incident, with the problems of that incident.
	return status.Amend(summary, func(problems []status.Problem) {
		// Without an open entry in the store, a new one serves to match the silences. Its zero OpenedAt leaves Since as it is.
		incident := newEntry(problems, time.Time{}, summary.At)
		for _, stored := range entries {
			if stored.Value.EndedAt.IsZero() && stored.Value.hasAny(problems) {
				incident = stored.Value
			}
		}
		silenced := slices.IndexFunc(silences, func(s silence) bool { return s.covers(incident) })
		for i := range problems {
			problems[i].Since = status.Earlier(problems[i].Since, incident.OpenedAt)
			if silenced >= 0 {
				problems[i].SilencedUntil = silences[silenced].until
			}
		}
	})
}
