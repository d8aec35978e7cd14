// Package fleet reports hosts to the state store and applies instructions for all hosts.
package fleet

import "github.com/goconsumer/consumer/internal/host"

// Feature attaches the package to a service.
func Feature(*host.Service) (host.Attachment, error) { return host.Attachment{}, nil }
