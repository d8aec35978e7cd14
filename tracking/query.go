package tracking

import (
	"time"

	"github.com/goconsumer/consumer/core"
)

// Query selects jobs. The zero value selects the newest 50.
type Query struct {
	Process string
	Type    string // exact
	State   State

	// One call compares at most 10,000 jobs with the fields of this block, or 100,000 on PostgreSQL. So a
	// page can be short or empty and still have a Next cursor.
	Priority *core.Priority
	// Text must occur in the id, type or error, or in a value of the payload or meta, in any case.
	// Internal members of meta are not searched, and a generated id matches only by its first or
	// last 8 or more characters. The job with exactly this id comes first, however old it is.
	Text string
	// Cause is the id of a failure cause. It matches the job's type and latest error.
	Cause string
	// Where has conditions that must all hold, separated by spaces: `payload.orderId=4711
	// meta.tenant="Acme Inc"`. They compare whole values. 4711 matches the number and the string,
	// and a JSON string matches only that string. See Options.Index and Page.Unchecked.
	Where string
	// TypePattern is a job type in which * stands for any run of characters, such as order.*.
	TypePattern string
	// Since and Until bound Job.UpdatedAt, the time of the latest change. Since is inclusive, Until is not.
	Since, Until time.Time

	Ascending bool   // oldest first
	Limit     int    // default 50
	Cursor    string // Page.Next of the previous page
	Offset    int    // jobs to skip; not with a field of the block above
	// MaxBytes ends a page early, with a Next cursor, once its jobs hold about this many bytes. 0 = no limit.
	MaxBytes int
}

// Page is one page of a listing.
type Page struct {
	Jobs []Job  `json:"jobs"`
	Next string `json:"next,omitempty"` // empty on the last page
	// Unchecked counts the jobs of this page's range that may meet Query.Where, but whose payload or
	// meta is not stored. They are not in Jobs.
	Unchecked int `json:"unchecked,omitempty"`
}
