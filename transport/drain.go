package transport

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
)

// Drainer is implemented by drivers that can be the source of the move command.
type Drainer interface {
	// Drain passes the ready and delayed jobs of b to store in bounded batches, one
	// batch at a time, until none is left or limit jobs were passed (0 means no limit).
	// A batch is removed only after store returns nil, so a crash repeats at most one
	// batch. An error from store leaves the batch at the broker and is returned.
	Drain(ctx context.Context, b core.Binding, limit int, store func([]StoredJob) error) error
}

// StoredJob is a message that waits at a broker.
type StoredJob struct {
	Body []byte
	ID   string    // the broker's identity of the message, as core.Delivery.ID
	Key  string    // ordering key; may be empty
	Due  time.Time // zero for a ready job
	// Returned means that a worker has had this message before.
	Returned bool

	// These fields have the values that a worker would get in its core.Delivery.
	Ref        string
	Headers    []core.Header
	Route      string
	Timestamp  time.Time
	Properties []core.Header
	Foreign    bool
	Attempt    int
}

// Delivery returns the message as a worker would receive it.
func (s StoredJob) Delivery() *core.Delivery {
	return &core.Delivery{
		Body: s.Body, ID: s.ID, Key: s.Key, Ref: s.Ref, Headers: s.Headers,
		Route: s.Route, Timestamp: s.Timestamp, Properties: s.Properties, Foreign: s.Foreign, Attempt: s.Attempt,
	}
}
