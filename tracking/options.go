package tracking

import (
	"log/slog"
	"time"

	"github.com/goconsumer/consumer/internal/recordstore"
)

// Options configure tracking. The zero value is valid.
type Options struct {
	// Retention is how long finished jobs are kept. Default 24h.
	Retention time.Duration
	// StateRetention overrides Retention for complete, dead and discarded jobs. Its entry
	// for StateInactive is how long a due job may wait for a worker before its record
	// and cancel marker expire; the default is 30 days.
	StateRetention map[State]time.Duration
	// MaxComplete limits the complete jobs that are kept of each process. Its workers delete those that were
	// recorded first, but none within 10 s of its end. Up to a tenth more stay if they ended late. The default is 100,000.
	MaxComplete int
	// OmitPayloads keeps payloads out of the store. Such jobs cannot be republished.
	OmitPayloads bool
	// MaxValueSize limits each stored payload, meta object, result and progress data,
	// in bytes. Default 64 KiB.
	MaxValueSize int
	// Index names up to 8 fields, such as "payload.orderId", on which Query.Where needs no scan.
	// Give all publishers and workers the same.
	Index []string
	// OnOutage says what workers do while the store is down. The default is OutageWait.
	OnOutage OutagePolicy
	// Logger receives store outages. Default slog.Default().
	Logger *slog.Logger
}

// OutagePolicy is the value of Options.OnOutage.
type OutagePolicy string

// The policies for a store that returns errors, or has not answered for 10 s.
const (
	OutageRun  OutagePolicy = "run"  // jobs wait for 10 s, and then run even if they are cancelled; outcomes can be lost
	OutageWait OutagePolicy = "wait" // no job starts or is acknowledged, and the process is not ready
)

// CheckIndex returns what is wrong with o.Index, or nil.
func (o Options) CheckIndex() error {
	_, err := recordstore.IndexedFields(o.Index, o.OmitPayloads)
	return err
}
