package audit

import (
	"maps"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/smallsort"
)

// Within a window, the first request of a series is recorded at once, and the others as one sum at
// its end. A source has at most maxSeries, so it writes at most 2*maxSeries+1 entries per window.
const (
	sumWindow = time.Minute
	maxSeries = 10
)

// severalActions is the action of the sum of all requests beyond maxSeries.
const severalActions = "several"

// source has its own share of entries. All wrong tokens are one source.
type source struct {
	kind  Kind
	token string
}

// series identifies the requests of a source that are summed up together.
type series struct {
	address, user, action string
	outcome               Outcome
}

// sums holds the requests of the current window.
type sums struct {
	mu    sync.Mutex
	open  map[source]map[series]*Entry // an entry without Requests is not recorded
	timer *time.Timer                  // ends the window; nil while open is nil
}

// sum records an entry, or adds it to the sum of its series.
func (t *Trail) sum(e Entry) {
	if t.sums.add(e, t.recordSums) {
		t.record(e)
	}
}

// add reports whether e is the first of its series.
func (s *sums) add(e Entry, endWindow func()) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[source]map[series]*Entry{}
		s.timer = time.AfterFunc(sumWindow, endWindow)
	}
	from := source{e.Kind, e.Caller.Token}
	if s.open[from] == nil {
		s.open[from] = map[series]*Entry{}
	}
	all, key := s.open[from], series{e.Caller.Address, e.Caller.User, e.Action, e.Outcome}
	if all[key] == nil {
		if len(all) < maxSeries {
			all[key] = &Entry{}
			return true
		}
		key = series{}
		if all[key] == nil {
			all[key] = &Entry{}
		}
	}
	all[key].add(e)
	return false
}

// add makes e a sum that includes other. It keeps what all its requests have in common.
func (e *Entry) add(other Entry) {
	if e.Requests == 0 {
		*e = other
		e.Requests = 1
		e.DurationMS = 0
		return
	}
	e.Requests++
	e.Count += other.Count
	e.Failed += other.Failed
	maps.DeleteFunc(e.Target, func(name, value string) bool { return other.Target[name] != value })
	keepCommon(&e.Caller.Address, other.Caller.Address, "")
	keepCommon(&e.Caller.ForwardedFor, other.Caller.ForwardedFor, "")
	keepCommon(&e.Caller.User, other.Caller.User, "")
	keepCommon(&e.Action, other.Action, severalActions)
	keepCommon(&e.Outcome, other.Outcome, Failed)
	keepCommon(&e.Error, other.Error, "")
}

func keepCommon[T comparable](own *T, other, otherwise T) {
	if *own != other {
		*own = otherwise
	}
}

// recordSums ends the window.
func (t *Trail) recordSums() {
	for _, e := range t.sums.take() {
		t.record(e)
	}
}

// take returns the sums, oldest first, and forgets all series.
func (s *sums) take() (entries []Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, all := range s.open {
		for _, e := range all {
			if e.Requests > 0 {
				entries = append(entries, *e)
			}
		}
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.open = nil
	s.timer = nil
	smallsort.Stable(entries, func(a, b Entry) int { return a.At.Compare(b.At) })
	return entries
}
