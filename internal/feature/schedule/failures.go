package schedule

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	maxPendingNotes = 10_000
	maxNameBytes    = 120
	noteRetryDelay  = 5 * time.Second
	maxNoteTries    = 12
	noteCloseWait   = time.Second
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
// no tick. It has a goroutine only while notes are pending. A nil writer drops all notes.
type failureWriter struct {
	service *host.Service
	list    failureList
	ctx     context.Context // ends at close
	stop    context.CancelFunc

	mu      sync.Mutex
	pending map[string]string // cause by name; empty removes the failure
	flushed chan struct{}     // closed when the goroutine ends; nil without one
}

func newFailureWriter(s *host.Service, list failureList) *failureWriter {
	w := &failureWriter{service: s, list: list, pending: map[string]string{}}
	w.ctx, w.stop = context.WithCancel(context.Background())
	return w
}

// listen is a core.Listener that notes how the jobs of schedules end, including those of Run and replays.
func (w *failureWriter) listen(e *core.Event) {
	if e.Kind != core.EventFinished || e.Job == nil || (e.Outcome != core.OutcomeSuccess && e.Outcome != core.OutcomeDead) {
		return
	}
	name := e.Job.Meta.String("schedule")
	if name == "" || len(name) > maxNameBytes || e.Job.Meta.Get("scheduledAt") == nil {
		return
	}
	cause := ""
	if e.Outcome == core.OutcomeDead {
		cause = cmp.Or(e.ErrText, e.Reason, "unknown error")
	}
	w.note(name, cause)
}

// note stores the cause of a schedule's failure. An empty cause removes the failure.
func (w *failureWriter) note(name, cause string) {
	if w == nil {
		return
	}
	cause = errtext.Cut(mask.URL(cause), maxFailureBytes)
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, replaces := w.pending[name]; !replaces && len(w.pending) >= maxPendingNotes {
		return
	}
	w.pending[name] = cause
	if w.flushed == nil {
		w.flushed = make(chan struct{})
		go w.flush()
	}
}

func (w *failureWriter) flush() {
	for notes := w.take(); notes != nil; notes = w.take() {
		c, err := openCatalog(w.service)
		if err != nil {
			continue // this program has no store for them
		}
		for try := 1; w.write(c.failures, notes) != nil && try < maxNoteTries; try++ {
			if !wait.Sleep(w.ctx, noteRetryDelay) {
				break
			}
		}
	}
}

// take returns the pending notes. If there are none, it returns nil, and the goroutine must end.
func (w *failureWriter) take() map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		close(w.flushed)
		w.flushed = nil
		return nil
	}
	notes := w.pending
	w.pending = map[string]string{}
	return notes
}

// write removes the notes that it has stored.
func (w *failureWriter) write(store failureStore, notes map[string]string) error {
	for names := range slices.Chunk(slices.Collect(maps.Keys(notes)), chunkSize) {
		chunk := make([]failure, len(names))
		for i, name := range names {
			chunk[i] = failure{name: name, cause: notes[name]}
		}
		if err := store.noteFailures(w.ctx, w.list, chunk); err != nil {
			return err
		}
		for _, name := range names {
			delete(notes, name)
		}
	}
	return nil
}

// close gives the pending notes a moment to be written.
func (w *failureWriter) close() {
	defer w.stop()
	w.mu.Lock()
	flushed := w.flushed
	w.mu.Unlock()
	if flushed == nil {
		return
	}
	select {
	case <-flushed:
	case <-time.After(noteCloseWait):
	}
}
