package access

import (
	"context"
	"slices"
)

type servedKey struct{}

// WithServed limits a request to the processes of its server, whatever its token. Operations then treat the jobs,
// workflows and schedules of other processes as missing, because other services may share the stores.
func WithServed(ctx context.Context, processes []string) context.Context {
	return context.WithValue(ctx, servedKey{}, processes)
}

// Served returns the processes of WithServed, or nil if there is no limit.
func Served(ctx context.Context) []string {
	processes, _ := ctx.Value(servedKey{}).([]string)
	return processes
}

// Serves reports whether a request may see a process.
func Serves(ctx context.Context, process string) bool {
	served := Served(ctx)
	return served == nil || slices.Contains(served, process)
}
