package trouble

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/mask"
)

// Action is what has failed. Reports store these values.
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
	// minLength lets a failover or a reconnect pass.
	minLength = 10 * time.Second

	maxTroubles   = 50
	maxErrorBytes = 400
)

// Trouble counts the failures that have one action, subject and cause.
type Trouble struct {
	Action  Action    `json:"action"`
	Subject string    `json:"subject,omitempty"`
	Cause   Cause     `json:"cause"`
	Error   string    `json:"error"`
	Count   int64     `json:"count"`
	First   time.Time `json:"first"`
	Latest  time.Time `json:"latest"`
}

// Until returns the time at which the trouble is over, unless another failure follows.
func (t Trouble) Until() time.Time {
	switch t.Cause {
	case Lost:
		return t.Latest.Add(15 * time.Minute)
	case DiskFull:
		return t.Latest.Add(2 * time.Minute)
	}
	return t.Latest.Add(3 * minLength)
}

func (t Trouble) outlastsSuccess() bool { return t.Cause == Lost || t.Cause == DiskFull }

func (t Trouble) isEstablished() bool {
	return t.outlastsSuccess() || t.Latest.Sub(t.First) >= minLength
}

// Journal has the troubles of one OS process. Its zero value is empty, and it is safe for concurrent use.
type Journal struct {
	// hasAny saves a success the lock.
	hasAny   atomic.Bool
	onChange atomic.Pointer[func()]

	mu       sync.Mutex
	troubles []Trouble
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

func (j *Journal) apply(action Action, subject string, err error) (changed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Now()
	j.troubles = slices.DeleteFunc(j.troubles, func(t Trouble) bool {
		hasRecovered := err == nil && t.Action == action && t.Subject == subject && !t.outlastsSuccess()
		changed = changed || (hasRecovered && t.isEstablished())
		return hasRecovered || !t.Until().After(now)
	})
	if err != nil {
		changed = j.addLocked(Trouble{Action: action, Subject: subject, Cause: CauseOf(err), First: now}, err)
	}
	j.hasAny.Store(len(j.troubles) > 0)
	return changed
}

func (j *Journal) addLocked(next Trouble, err error) (isEstablished bool) {
	i := slices.IndexFunc(j.troubles, func(t Trouble) bool {
		return t.Action == next.Action && t.Subject == next.Subject && t.Cause == next.Cause
	})
	if i < 0 {
		if len(j.troubles) == maxTroubles {
			return false
		}
		next.Error = errtext.Cut(mask.URL(err.Error()), maxErrorBytes)
		i = len(j.troubles)
		j.troubles = append(j.troubles, next)
	}
	j.troubles[i].Count++
	j.troubles[i].Latest = next.First
	return j.troubles[i].isEstablished()
}

// Current returns the troubles that are more than a blip, and not over.
func (j *Journal) Current() []Trouble {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.troubles), func(t Trouble) bool { return !t.isEstablished() || time.Until(t.Until()) <= 0 })
}
