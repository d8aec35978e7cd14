package reconcile

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// starts remembers, for each process, the due time of the latest job that this program has started. The zero
// value is ready for use.
type starts struct {
	// byProcess maps a name to an *atomic.Int64 with Unix milliseconds.
	byProcess sync.Map
}

func (s *starts) of(process string) *atomic.Int64 {
	due, _ := s.byProcess.LoadOrStore(process, new(atomic.Int64))
	return due.(*atomic.Int64)
}

// listener is for the engine of a process.
func (s *starts) listener(process string) core.Listener {
	due := s.of(process)
	return func(ev *core.Event) {
		if ev.Kind == eventkind.Started && ev.Wait > 0 {
			due.Store(ev.Time.Add(-ev.Wait).UnixMilli())
		}
	}
}

// lastDue returns the zero time if no job with a known due time has started.
func (s *starts) lastDue(process string) time.Time {
	millis := s.of(process).Load()
	if millis == 0 {
		return time.Time{}
	}
	return time.UnixMilli(millis)
}
