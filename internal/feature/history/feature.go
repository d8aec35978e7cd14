// Package history records throughput, failures, backlog and timings.
package history

import "github.com/goconsumer/consumer/internal/host"

// Feature attaches the package to a service.
func Feature(*host.Service) (host.Attachment, error) { return host.Attachment{}, nil }
