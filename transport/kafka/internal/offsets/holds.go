package offsets

import (
	"cmp"
	"slices"
	"time"
)

// Hold is the retry state of a record that is retried in place (retry_order: strict). The
// log only has the body of the first attempt, so the counters and the due time are stored
// in the commit metadata.
type Hold struct {
	Offset                     int64
	Due                        int64 // unix ms
	Attempt, Deferred, Crashes int
}

// Holds are the holds of one partition, by ascending offset.
type Holds []Hold

func (all Holds) find(offset int64) (at int, is bool) {
	return slices.BinarySearchFunc(all, offset, func(h Hold, at int64) int { return cmp.Compare(h.Offset, at) })
}

// Of returns a copy of a record's hold, or nil.
func (all Holds) Of(offset int64) *Hold {
	at, is := all.find(offset)
	if !is {
		return nil
	}
	h := all[at]
	return &h
}

// Set replaces a record's hold. nil removes it.
func (all *Holds) Set(offset int64, h *Hold) {
	at, is := all.find(offset)
	switch {
	case h == nil && is:
		*all = slices.Delete(*all, at, at+1)
	case h == nil:
	case is:
		(*all)[at] = *h
	default:
		*all = slices.Insert(*all, at, *h)
	}
}

// Prune removes the holds of finished records.
func (all *Holds) Prune(p *Progress) {
	*all = slices.DeleteFunc(*all, func(h Hold) bool { return p.IsFinished(h.Offset) })
}

// Waiting returns the number of holds that are not due yet.
func (all Holds) Waiting(now time.Time) (n int) {
	for _, h := range all {
		if h.Due > now.UnixMilli() {
			n++
		}
	}
	return n
}

// End returns the offset after the last hold.
func (all Holds) End() int64 {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].Offset + 1
}

// Below returns the holds of the records before end.
func (all Holds) Below(end int64) Holds {
	at, _ := all.find(end)
	return all[:at]
}

// WithoutCrash returns h without the crash that was counted in advance for the running
// attempt.
func (h *Hold) WithoutCrash() Hold {
	u := *h
	u.Crashes = max(u.Crashes-1, 0)
	return u
}
