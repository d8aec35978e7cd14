package jobrun

import "context"

// Reserver is a Pool that sets a worker aside before a job starts. Its jobs wait for a worker
// in admission, and not inside Handle. Callers of Reserve are served in order, before TryReserve.
type Reserver interface {
	// Reserve waits for an idle worker. It returns nil when ctx ends.
	Reserve(ctx context.Context) Reservation
	// TryReserve returns an idle worker, or nil.
	TryReserve() Reservation
}

// Reservation is a worker that is set aside for one job.
type Reservation interface {
	// Release returns an unused worker to its pool.
	Release()
}
