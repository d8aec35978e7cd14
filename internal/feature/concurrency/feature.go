// Package concurrency limits how many jobs run at once across all hosts.
package concurrency

import "github.com/goconsumer/consumer/internal/host"

// Feature attaches the package to a service.
func Feature(*host.Service) (host.Attachment, error) { return host.Attachment{}, nil }
