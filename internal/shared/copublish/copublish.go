// Package copublish lets a publish write the records of its jobs during the broker's round trip. The tracker attaches
// them to the context. A driver on the tracker's server writes them together with the jobs, and Port covers the others.
package copublish

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// Records are those of one publish. A driver asks for further methods with From.
type Records interface {
	// Overlap calls send, and meanwhile writes the records that the driver will not write. It returns the result of send.
	Overlap(ctx context.Context, msgs []core.Message, send func() []error) []error
}

// Port wraps the port of a driver. It belongs inside all checks that can refuse a job.
func Port(next core.PublishPort) core.PublishPort { return port{next} }

type port struct{ core.PublishPort }

// Publish implements core.PublishPort.
func (p port) Publish(ctx context.Context, msgs []core.Message) []error {
	records, isTracked := From[Records](ctx)
	if !isTracked {
		return p.PublishPort.Publish(ctx, msgs)
	}
	return records.Overlap(ctx, msgs, func() []error { return p.PublishPort.Publish(ctx, msgs) })
}

type key struct{}

// With attaches the records of one publish.
func With(ctx context.Context, records Records) context.Context {
	return context.WithValue(ctx, key{}, records)
}

// From returns the attached records, if they are of the kind that the driver can write.
func From[T any](ctx context.Context) (records T, ok bool) {
	records, ok = ctx.Value(key{}).(T)
	return records, ok
}

type uncommittedKey struct{}

// InTransaction marks a publish in an application's transaction. Its jobs may be rolled back, so they get
// only the records that travel with them.
func InTransaction(ctx context.Context) context.Context {
	return context.WithValue(ctx, uncommittedKey{}, true)
}

// IsInTransaction reports whether InTransaction has marked the context.
func IsInTransaction(ctx context.Context) bool { return ctx.Value(uncommittedKey{}) != nil }
