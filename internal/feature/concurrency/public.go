package concurrency

import "github.com/goconsumer/consumer/processes/stats"

// These types are part of the Go API, so they are declared in a public package.
type (
	KeyUsage = stats.KeyUsage
)
