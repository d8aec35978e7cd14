package combination

import (
	"slices"
	"time"
)

// These excuses cover known defects of the product. At-least-once delivery does not force them, so each goes
// when its defect is fixed.

// mayLoseOutcome covers a job whose end was acknowledged during an outage of the tracking store that has outlasted its
// host. Its record must still end, but says "lost". Only the broker could keep the outcome, in a new kind of message.
func (m model) mayLoseOutcome(p *publish) excuse {
	return firstExcuse(p.holds, func(h *hold) excuse {
		ending := m.endOf(h.host)
		if ending == nil || !m.staysDown(h.until, ending.end, trackingStore) {
			return ""
		}
		// Before a crash, an acknowledgement waits for the store this long.
		const commitWait = 5 * time.Second
		hasGivenUp := ending.is(actRestart) || m.downtime(trackingStore, h.until, h.until) > commitWait
		return excuseIf(hasGivenUp, "an outage outlasted the host that knew its outcome")
	})
}

// mayLosePlace covers a suspect on a broker that cannot rewrite a message, and so appends a copy to count a crash.
func (m model) mayLosePlace(r *run) excuse {
	wasSuspect := slices.ContainsFunc(r.publish.holdsBy(r.Start), func(h *hold) bool { return h.isSuspect })
	return excuseIf(wasSuspect && m.appendsSuspects, "it was appended as a suspect")
}

// mayMissReport covers the report of a dead letter. It follows the broker's confirmation and is stored nowhere,
// so nobody repeats it. Once a host has that confirmation, only a crash at that moment is an excuse.
func (m model) mayMissReport(p *publish) excuse {
	confirmed := lastOf(p.holds, (*hold).hasFailedForGood)
	if confirmed == nil {
		return firstExcuse(p.holds, m.mayBeRedelivered)
	}
	ending := m.endOf(confirmed.host)
	crashesAtOnce := ending != nil && ending.is(actCrash) && !ending.begin.After(confirmed.until)
	return excuseIf(crashesAtOnce, "its host crashed before the report")
}
