// Package copublish lets a driver on the tracker's server write the records of a publish together with its jobs.
// The tracker attaches them to the context.
package copublish

import "context"

type key struct{}

// With attaches the records of one publish.
func With(ctx context.Context, records any) context.Context {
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
