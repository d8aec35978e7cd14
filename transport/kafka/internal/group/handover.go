package group

import "github.com/goconsumer/consumer/transport/kafka/internal/offsets"

// handover knows which records an earlier assignment may have run without a crash being counted. A store may
// have checkpoints for them. The zero value knows of none.
type handover struct {
	// reserved has a count for each record that the last commit allowed to run.
	reserved offsets.Crashes
	// oldest is the number of further records that count as well, up to the offset end. A final commit does not
	// list the jobs that missed its deadline, but they are the oldest unfinished ones.
	oldest int
	end    int64
}

// mayHaveRun is called once for each unfinished record, in offset order.
func (h *handover) mayHaveRun(offset int64) bool {
	if h.oldest > 0 && offset < h.end {
		h.oldest--
		return true
	}
	return h.reserved.RangeCount(offset) > 0 || h.reserved.RecordCount(offset) > 0
}
