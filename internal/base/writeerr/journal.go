package writeerr

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
)

// Action is the kind of operation that has failed. Reports store these values.
type Action string

// The actions. Their subject is a process, unless a comment names another.
const (
	Publish Action = "publish"
	Settle  Action = "settle"
	Keep    Action = "keep"   // A broker keeps the jobs that it has confirmed.
	Store   Action = "store"  // The subject is "state" or "tracking".
	Log     Action = "log"    // It has no subject.
	Lookup  Action = "lookup" // The tracking store answers a check for cancellations in time. It has no subject.
)

const (
	// minDuration is how long failures must go on before they are reported. A failover or a reconnect takes less.
	minDuration = 10 * time.Second

	maxSeries     = 50
	maxErrorBytes = 400
)

// Series counts the failures that have the same action, subject and cause. Error is the text of the first one.
type Series struct {
	Action  Action    `json:"action"`
	Subject string    `json:"subject,omitempty"`
	Cause   Cause     `json:"cause"`
	Error   string    `json:"error"`
	Count   int64     `json:"count"`
	First   time.Time `json:"first"`
	Latest  time.Time `json:"latest"`
}

// ExpiresAt returns the time at which the series ends, unless another failure follows.
func (s Series) ExpiresAt() time.Time {
	switch s.Cause {
	case Lost:
		return s.Latest.Add(15 * time.Minute)
	case DiskFull:
		return s.Latest.Add(2 * time.Minute)
	}
	return s.Latest.Add(3 * minDuration)
}

// outlastsSuccess reports whether the series goes on after a successful write.
func (s Series) outlastsSuccess() bool { return s.Cause == Lost || s.Cause == DiskFull }

// isReportable reports whether the series is more than a transient failure. For example, connection errors at 0 s and 4 s
// are transient, and a third one at 10 s makes them reportable. Lost data and a full disk are reportable at once.
func (s Series) isReportable() bool {
	return s.outlastsSuccess() || s.Latest.Sub(s.First) >= minDuration
}

// Journal holds the recent write errors of one OS process. Its zero value is empty. It is safe for concurrent use.
type Journal struct {
	// hasAny is true if series is not empty. It lets a successful write skip the lock.
	hasAny   atomic.Bool
	onChange atomic.Pointer[func()]

	mu     sync.Mutex
	series []Series
}

// OnChange sets the function that is called when a failure or a success has changed the result of Current.
func (j *Journal) OnChange(notify func()) { j.onChange.Store(&notify) }

// Note records the result of an action. A nil error is a success.
func (j *Journal) Note(action Action, subject string, err error) {
	if err == nil && !j.hasAny.Load() {
		return
	}
	changed := j.apply(action, subject, err)
	notify := j.onChange.Load()
	if changed && notify != nil {
		(*notify)()
	}
}

// apply removes the series that have recovered or expired, and then counts err.
func (j *Journal) apply(action Action, subject string, err error) (changed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Now()
	j.series = slices.DeleteFunc(j.series, func(s Series) bool {
		hasRecovered := err == nil && s.Action == action && s.Subject == subject && !s.outlastsSuccess()
		if hasRecovered && s.isReportable() {
			changed = true
		}
		return hasRecovered || !s.ExpiresAt().After(now)
	})
	if err != nil {
		changed = j.addLocked(Series{Action: action, Subject: subject, Cause: CauseOf(err), First: now}, err)
	}
	j.hasAny.Store(len(j.series) > 0)
	return changed
}

// addLocked counts a failure in its series. If there is no such series yet, next becomes that series.
func (j *Journal) addLocked(next Series, err error) (isReportable bool) {
	i := slices.IndexFunc(j.series, func(s Series) bool {
		return s.Action == next.Action && s.Subject == next.Subject && s.Cause == next.Cause
	})
	if i < 0 {
		if len(j.series) == maxSeries {
			return false
		}
		next.Error = errtext.Cut(mask.URL(err.Error()), maxErrorBytes)
		i = len(j.series)
		j.series = append(j.series, next)
	}
	j.series[i].Count++
	j.series[i].Latest = next.First
	return j.series[i].isReportable()
}

// Current returns the series that are reportable and have not expired.
func (j *Journal) Current() []Series {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.series), func(s Series) bool {
		return !s.isReportable() || time.Until(s.ExpiresAt()) <= 0
	})
}
