package combination

import (
	"slices"
)

// These excuses cover known defects of the product. At-least-once delivery does not force them, so each goes
// when its defect is fixed.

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
