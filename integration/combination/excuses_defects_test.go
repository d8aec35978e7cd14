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
