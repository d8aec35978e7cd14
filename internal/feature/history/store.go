package history

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/state"
)

// store keeps a bucket for each process, resolution and step of time, on its own clock.
type store interface {
	// add applies a write, unless its writer's sequence number shows that it was applied before.
	add(ctx context.Context, process, writer string, w write) error
	// claimSamples reports for which of the processes it is the caller's turn to sample the backlog.
	claimSamples(ctx context.Context, processes []string) ([]bool, error)
	// addSamples raises the backlog of the current buckets to the sample of each process.
	addSamples(ctx context.Context, samples map[string]Backlog) error
	// seed overwrites series of buckets.
	seed(ctx context.Context, process string, values []seeded) error

	// scan visits the backlog and one series, or with "" all series, of the buckets from first to last.
	// The order is open.
	scan(ctx context.Context, process string, step, first, last int64, series string, visit func(index int64, series, encoded string)) error
	// totals sums the buckets from first to last for each process. It is nil if no host reports it.
	totals(ctx context.Context, processes []string, step, first, last int64) ([]*tally, error)

	Now(ctx context.Context) (time.Time, error)
	Responsive() error
}

// openStore is host.Stores.FleetStore.
func (f *Feature) openStore() (_ store, shared bool, _ error) {
	opened, shared, err := f.Stores.FleetStore()
	if err != nil {
		return nil, false, err
	}
	return storeOn(opened), shared, nil
}

func storeOn(s *state.Store) store {
	if s.HasTables() {
		return tables{s}
	}
	return scripts{s}
}

const (
	// maxWriters bounds the OS processes whose repeated writes are recognized.
	maxWriters = 2000
	// claimInterval is below sampleInterval, so that a host's own next claim is never too early.
	claimInterval = sampleInterval * 9 / 10
)

// The series of a bucket.
const (
	totalField   = "total"
	typePrefix   = "type:"
	backlogField = "backlog"
)

// resolution is a range of time and the length of its buckets, in seconds.
type resolution struct {
	name       string
	step, span int64
}

var resolutions = []resolution{{"5m", 2, 5 * 60}, {"1h", 60, 3600}, {"1d", 15 * 60, 24 * 3600}, {"1w", 2 * 3600, 7 * 24 * 3600}}

// seeded is the value of one series in one bucket.
type seeded struct {
	step, index     int64
	series, encoded string
	lifetime        time.Duration
}
