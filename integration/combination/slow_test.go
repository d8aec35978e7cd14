package combination

import (
	"math/rand/v2"
	"slices"
	"time"
)

// addSlowStore makes the tracking store slow from an early step on, for longer than on_outage: run waits through
// an outage. A slow store is no server fault, so it gives no excuse.
func (s *scenario) addSlowStore(r *rand.Rand) {
	slow := step{action: actSlow, server: trackingStore, duration: 6 * outageWait, answerTime: millis(r, 300, 300, 300, 800)}
	s.steps = slices.Insert(s.steps, r.IntN(len(s.steps)/4), slow)
}

// writeLag bounds the time from a start or an end until the stores have it. A host makes one write to the tracking
// store at a time, so up to three slow ones can come first.
func (m model) writeLag(from time.Time) time.Duration {
	slow := lastOf(m.events, func(e *event) bool { return e.is(actSlow) && e.overlaps(from, from.Add(m.startLag)) })
	if slow == nil {
		return m.startLag
	}
	return m.startLag + 3*slow.answerTime
}
