package offsets

import (
	"cmp"
	"slices"
	"time"
)

// Retry is the state of a record that is retried in place. The
// log only has the body of the first attempt, so the counters and the due time are stored
// in the commit metadata.
type Retry struct {
	Offset                     int64
	Due                        int64 // unix ms
	Attempt, Deferred, Crashes int
}

// Retries are the retries of one partition, by ascending offset.
type Retries []Retry

func (all Retries) find(offset int64) (at int, ok bool) {
	return slices.BinarySearchFunc(all, offset, func(r Retry, at int64) int { return cmp.Compare(r.Offset, at) })
}

// Of returns a copy of a record's retry state, or nil.
func (all Retries) Of(offset int64) *Retry {
	at, ok := all.find(offset)
	if !ok {
		return nil
	}
	r := all[at]
	return &r
}

// Set replaces a record's retry state. nil removes it.
func (all *Retries) Set(offset int64, r *Retry) {
	at, ok := all.find(offset)
	if r == nil {
		if ok {
			*all = slices.Delete(*all, at, at+1)
		}
		return
	}
	if ok {
		(*all)[at] = *r
		return
	}
	*all = slices.Insert(*all, at, *r)
}

// Prune removes the retries of finished records.
func (all *Retries) Prune(p *Progress) {
	*all = slices.DeleteFunc(*all, func(r Retry) bool { return p.IsFinished(r.Offset) })
}

// Waiting returns the number of retries that are not due yet.
func (all Retries) Waiting(now time.Time) (n int) {
	for _, r := range all {
		if r.Due > now.UnixMilli() {
			n++
		}
	}
	return n
}

// End returns the offset after the last retry.
func (all Retries) End() int64 {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].Offset + 1
}

// Below returns the retries of the records before end.
func (all Retries) Below(end int64) Retries {
	at, _ := all.find(end)
	return all[:at]
}

// WithoutCrash returns a copy without the crash that was counted in advance for the running
// attempt.
func (r *Retry) WithoutCrash() *Retry {
	u := *r
	u.Crashes = max(u.Crashes-1, 0)
	return &u
}
