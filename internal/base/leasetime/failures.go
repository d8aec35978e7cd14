package leasetime

import "time"

// Failures is Contact for calls that come at no interval. Silence says nothing then, so an outage is a series of
// failed calls. The zero value has seen none. The caller guards it.
type Failures struct{ firstBegan, lastEnded time.Time }

// Observe records the result of a call. If that ends an outage, it returns when the first failed call began, and the
// time from then to the end of the last. A failure says nothing about the present once it is older than maxGap.
func (f *Failures) Observe(began time.Time, err error, maxGap time.Duration) (outageBegan time.Time, length time.Duration) {
	if time.Since(f.lastEnded) > maxGap {
		*f = Failures{}
	}
	if err == nil {
		ended := *f
		*f = Failures{}
		return ended.firstBegan, ended.lastEnded.Sub(ended.firstBegan)
	}
	if f.firstBegan.IsZero() {
		f.firstBegan = began
	}
	f.lastEnded = time.Now()
	return time.Time{}, 0
}
