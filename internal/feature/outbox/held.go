package outbox

import (
	"slices"
	"time"
)

// heldRows lets a relay pass the rows of one process that fail individually, and the later
// rows with their partition keys. The table has no column for this, so each relay finds them
// itself.
//
// A position in the table would not do: a transaction that commits late adds a row before it,
// and the next row with that key would overtake it. The relay therefore lists ids from the
// start of the table and leaves out the held ones.
type heldRows struct {
	rows    map[int64]heldRow
	blocked map[partitionKey]int64 // id of the first failed row of each key
	queue   []int64                // listed ids that are still to be relayed, ascending

	failures   int // counts the rounds of retries since the last progress, and sets the backoff
	retryAt    time.Time
	retryAfter int64 // retries rotate through the failed rows and continue after this id
}

type heldRow struct {
	key    partitionKey
	failed bool // otherwise it waits for an earlier row with its key
}

func (h *heldRows) isEmpty() bool { return len(h.rows) == 0 }

// listSize is how many ids plan needs. It grows with the held rows, so that the cost of
// listing them is spread over as many new rows.
func (h *heldRows) listSize() int { return 2*len(h.rows) + maxBatchRows }

// plan fills the queue from the lowest ids of the table. If a retry is due, it includes one
// batch of failed rows.
func (h *heldRows) plan(ids []int64, now time.Time) {
	previous, after, retries := h.rows, h.retryAfter, 0
	h.rows = make(map[int64]heldRow, len(previous))
	h.blocked = map[partitionKey]int64{}
	h.queue = nil
	due := !now.Before(h.retryAt)
	if due {
		h.failures++
		h.retryAt = now.Add(retryDelay(h.failures))
		h.retryAfter = 0
	}
	for _, id := range ids {
		held := previous[id]
		switch {
		case h.isBlocked(id, held.key):
			h.hold(id, heldRow{key: held.key})
		case !held.failed:
			h.queue = append(h.queue, id)
		default:
			h.hold(id, held)
			if !due || id <= after {
				continue
			}
			retries++
			if retries <= maxBatchRows {
				h.queue = append(h.queue, id)
			} else if h.retryAfter == 0 {
				h.retryAfter = id - 1
			}
		}
	}
}

func (h *heldRows) isBlocked(id int64, key partitionKey) bool {
	first, blocked := h.blocked[key]
	return blocked && first < id
}

func (h *heldRows) hold(id int64, held heldRow) {
	if h.rows == nil {
		h.rows = map[int64]heldRow{}
		h.blocked = map[partitionKey]int64{}
		h.failures = 1
		h.retryAt = time.Now().Add(retryDelay(1))
	}
	h.rows[id] = held
	if held.failed && held.key != noKey && !h.isBlocked(id, held.key) {
		h.blocked[held.key] = id
	}
}

// withoutBlocked holds the rows that follow a failed row with their key, and returns the others.
func (h *heldRows) withoutBlocked(rows []*row) []*row {
	return slices.DeleteFunc(rows, func(r *row) bool {
		blocked := h.isBlocked(r.id, r.key)
		if blocked {
			h.hold(r.id, heldRow{key: r.key})
		}
		return blocked
	})
}

// record holds the failed rows of a batch. If a retry succeeded and nothing failed, the cause
// is probably gone, so the relay starts again with the oldest row.
func (h *heldRows) record(batch []*row) {
	failed, recovered := false, false
	for _, r := range batch {
		if r.failed != nil {
			h.hold(r.id, heldRow{key: r.key, failed: true})
			failed = true
		} else if r.done && h.rows[r.id].failed {
			recovered = true
		}
	}
	if recovered && !failed {
		*h = heldRows{}
	} else if recovered {
		h.failures = 1
		h.retryAt = time.Time{}
	}
}
