package schedule

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/state/writer"
)

const (
	maxPendingNotes = 10_000
	maxNameBytes    = 120
	noteRetryDelay  = 5 * time.Second
)

// failureList names a stored list of schedules, each with the cause of its latest failure.
type failureList struct {
	kind      string // the list's name in a table
	key       string // the list's key on Redis
	retention time.Duration
	limit     int // the most entries in the list
}

var (
	// failedTicks could not be published. A host notes such a failure again with each attempt.
	failedTicks = failureList{kind: "tick", key: "{schedule-failures}:v1:ticks", retention: 2 * time.Minute, limit: maxSchedules}
	// deadJobs stay listed until a job of the schedule succeeds. The retention covers a monthly schedule.
	deadJobs = failureList{kind: "job", key: "{schedule-failures}:v1:jobs", retention: 35 * 24 * time.Hour, limit: maxSchedules}
)

// failureWriter writes to a failureList in the background, so that a slow store delays no job and
// no tick. A nil writer drops all notes.
type failureWriter struct {
	feature *Feature
	list    failureList
	notes   *writer.Queue[failure]
}

func newFailureWriter(f *Feature, list failureList) *failureWriter {
	w := &failureWriter{feature: f, list: list}
	w.notes = writer.NewQueue(f.Stores.Writer(), writer.Policy{MaxRetry: noteRetryDelay}, writer.Bounds{Pending: maxPendingNotes, Batch: chunkSize}, w.write)
	return w
}

// listen is a core.Listener that notes how the jobs of schedules end, including those of Run and replays.
func (w *failureWriter) listen(e *core.Event) {
	if e.Kind != eventkind.Finished || e.Job == nil || (e.Outcome != core.OutcomeSuccess && e.Outcome != core.OutcomeDead) {
		return
	}
	name := e.Job.Meta.String("schedule")
	if name == "" || len(name) > maxNameBytes || e.Job.Meta.Get("scheduledAt") == nil {
		return
	}
	if e.Outcome == core.OutcomeDead {
		w.note(listedName(w.feature, name), cmp.Or(e.ErrText, e.Reason, "unknown error"))
		return
	}
	for _, listed := range namesInLists(w.feature, name) {
		w.note(listed, "")
	}
}

// note stores the cause of a schedule's failure. An empty cause removes the failure.
func (w *failureWriter) note(name, cause string) {
	if w == nil {
		return
	}
	w.notes.Offer(failure{name: name, cause: errtext.Cut(mask.URL(cause), maxFailureBytes)})
}

func (w *failureWriter) write(ctx context.Context, notes []failure) error {
	c, err := openCatalog(w.feature)
	if err != nil {
		return nil //nolint:nilerr // This program has no store for them.
	}
	latest := map[string]failure{}
	for _, note := range notes {
		latest[note.name] = note
	}
	return c.failures.noteFailures(ctx, w.list, slices.Collect(maps.Values(latest)))
}
