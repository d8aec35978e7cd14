package group

import "github.com/goconsumer/consumer/transport/kafka/internal/offsets"

// handover identifies the records that the previous owner of a partition may have started, even if it did not crash.
// The engine looks in the state store for the checkpoints of those jobs. The zero value identifies no record.
//
// Before an owner starts a record, it reserves the record in the metadata of a commit, either singly or as part of a
// range of offsets. Its final commit, at a graceful handover, clears the reservations.
type handover struct {
	// reserved has a count above 0 for each record that the last commit has reserved, or that has crashed before.
	// It serves only as a set: no crash is counted from it.
	reserved offsets.Crashes
	// oldest is how many more of the oldest unfinished records count as started. It begins at the concurrency.
	// This covers the jobs that were still running at a final commit. For example, with a concurrency of 2 and a
	// committed offset of 10, records 10 and 11 may have run.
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
