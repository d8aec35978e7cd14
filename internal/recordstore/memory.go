package recordstore

import (
	"context"
	"time"
)

// ServerMemory is the memory of a server that holds all its records there.
type ServerMemory interface {
	// Usage changes no data.
	Usage(ctx context.Context) (Usage, error)
	// NoteEviction sets Usage.EvictedAt for all trackers.
	NoteEviction(ctx context.Context, at time.Time) error
}

// Usage describes the memory of the whole server.
type Usage struct {
	// Used and Limit are in bytes. Limit is 0 if the server does not tell it.
	Used, Limit int64
	// EvictedAt is when records were last deleted for lack of memory, or zero.
	EvictedAt time.Time
}
