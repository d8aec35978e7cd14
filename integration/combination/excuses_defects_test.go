package combination

import (
	"time"
)

// These excuses cover known defects of the product. At-least-once delivery does not force them, so each goes
// when its defect is fixed.

// mayLoseRecords covers a job whose host has acknowledged it while the tracking store was away, and has ended
// with the record in its buffer.
func (m model) mayLoseRecords(p *publish) excuse {
	return firstExcuse(p.holds, func(h *hold) excuse {
		ending := m.endOf(h.host)
		if ending == nil || !m.staysDown(h.until, ending.begin, trackingStore) {
			return ""
		}
		// Before a crash, an acknowledgement waits for the store this long.
		const commitWait = 5 * time.Second
		hasGivenUp := ending.is(actRestart) || m.downtime(trackingStore, h.until, h.until) > commitWait
		return excuseIf(hasGivenUp, "its host ended with the record in its buffer")
	})
}

// mayLoseListing covers a unique key that was taken during a fault of the store, which was then rolled back. Its
// publisher lists the key late, and the rollback can undo that alone. The key then stays until it expires.
func (m model) mayLoseListing(p *publish) excuse {
	isListedLate := m.isDown(p.cause.begin, p.cause.end, stateStore)
	isUndone := m.mayBeForgotten(p.cause.begin, p.cause.end.Add(leaseMargin)) != ""
	return excuseIf(isListedLate && isUndone, "the state store lost the listing of its key")
}
