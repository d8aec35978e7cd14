package group

import "github.com/goconsumer/consumer/transport/kafka/internal/offsets"

// handover identifies the records that the previous owner of a partition may have started, even if it did not crash.
// The state store may have checkpoints for those jobs. The zero value identifies no record.
type handover struct {
	// reserved has the crash counts as if the previous owner had crashed. A count is above 0 for each record that
	// the owner's last commit allowed to start.
	reserved offsets.Crashes
	// oldest is how many more of the oldest unfinished records count as started. It begins at the concurrency.
	// An owner's final commit does not list the jobs that missed its deadline, but those are the oldest unfinished ones.
	oldest int
	// end is the end offset of the partition at the handover. No record from there on has been started.
	end int64
}

// mayHaveRun reports whether the previous owner may have started a record.
// Call it once for each unfinished record, in offset order.
func (h *handover) mayHaveRun(offset int64) bool {
	if h.oldest > 0 && offset < h.end {
		h.oldest--
		return true
	}
	return h.reserved.RangeCount(offset) > 0 || h.reserved.RecordCount(offset) > 0
}
