package pgsql

import "context"

type urgentKey struct{}

// WithUrgency says whether the calls with a context renew leases. Those go first in their pool, and may take its last connection.
func WithUrgency(ctx context.Context, isUrgent bool) context.Context {
	return context.WithValue(ctx, urgentKey{}, isUrgent)
}

// IsUrgent returns the value from WithUrgency, or false.
func IsUrgent(ctx context.Context) bool {
	isUrgent, _ := ctx.Value(urgentKey{}).(bool)
	return isUrgent
}
