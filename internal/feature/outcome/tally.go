package outcome

import (
	"cmp"
	"os"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

const (
	// A type is in trouble if at least this many attempts, and this share of all, have left their work undone.
	MinUndone      = 10
	MinUndoneShare = 0.2

	// reasonExpired is the core.Event.Reason of a job whose deadline has passed.
	reasonExpired = "expired"
)

// Host identifies the writer of a report as the list of hosts does.
type Host struct {
	Name string `json:"name"`
	PID  int    `json:"pid"`
}

func (f *Feature) hostOf() Host {
	if f.Role() == host.RoleChild {
		return Host{Name: f.Machine(), PID: os.Getppid()}
	}
	return Host{Name: f.Machine(), PID: os.Getpid()}
}

// Tally counts how the attempts of a type have ended on one host within one minute. A host counts the successes
// of a type only for RetryWindow after an attempt has failed or expired.
type Tally struct {
	// Host is set by Read.
	Host      Host      `json:"-"`
	Latest    time.Time `json:"latest"`
	Succeeded int64     `json:"succeeded,omitempty"`
	Retried   int64     `json:"retried,omitempty"`
	Dead      int64     `json:"dead,omitempty"`
	Expired   int64     `json:"expired,omitempty"`
	// ExpiredSince is when the expiries began, which may be before RetryWindow. Earlier releases leave it out.
	ExpiredSince time.Time `json:"expired_since,omitzero"`
}

func (t Tally) undone() int64 { return t.Retried + t.Dead + t.Expired }

// Total adds up the tallies.
func (f *Failures) Total() (sum Tally) {
	for _, t := range f.Tallies {
		sum.Succeeded += t.Succeeded
		sum.Retried += t.Retried
		sum.Dead += t.Dead
		sum.Expired += t.Expired
	}
	return sum
}

// tallyAt returns the tally of the current minute.
func (f *Failures) tallyAt(now time.Time) *Tally {
	if len(f.Tallies) == 0 || f.Tallies[len(f.Tallies)-1].Latest.Unix()/60 != now.Unix()/60 {
		f.Tallies = slices.DeleteFunc(f.Tallies, func(t Tally) bool { return now.Sub(t.Latest) >= RetryWindow })
		f.Tallies = append(f.Tallies, Tally{})
	}
	latest := &f.Tallies[len(f.Tallies)-1]
	latest.Latest = now
	return latest
}

func (f *Failures) isOftenUndone() bool {
	sum := f.Total()
	return sum.undone() >= MinUndone && float64(sum.undone()) >= MinUndoneShare*float64(sum.undone()+sum.Succeeded)
}

func (r *reporter) addExpiry(jobType string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.recordOf(jobType)
	record.undoneAt = time.Now()
	record.addExpiry(record.undoneAt)
	r.noteChange()
}

func (f *Failures) addExpiry(at time.Time) {
	latest := f.tallyAt(at)
	// Where few jobs expire among many that succeed, each minute begins anew.
	if latest.Expired == 0 && (f.Total().Succeeded == 0 || f.isOftenUndone()) {
		for _, earlier := range f.Tallies {
			latest.ExpiredSince = cmp.Or(latest.ExpiredSince, earlier.ExpiredSince)
		}
	}
	latest.ExpiredSince = cmp.Or(latest.ExpiredSince, at)
	latest.Expired++
}

// addSuccess has the report written only if that may end a problem. The caller holds mu.
func (r *reporter) addSuccess(record *Failures, at time.Time) {
	if at.Sub(record.undoneAt) < RetryWindow {
		if record.isOftenUndone() {
			r.noteChange()
		}
		record.tallyAt(at).Succeeded++
	}
	r.endFailedStreak(record)
}
