// Package debounce runs only the last job of a burst.
package debounce

import "github.com/goconsumer/consumer/internal/host"

// Feature attaches the package to a service.
func Feature(*host.Service) (host.Attachment, error) { return host.Attachment{}, nil }
