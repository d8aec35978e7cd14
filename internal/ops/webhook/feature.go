// Package webhook posts a message when an incident of the status check opens, gets worse, stays critical and ends.
//
// The host that holds a lease in the state store runs the check. It stores each open incident before
// it posts, and marks it afterwards, so a crash or a new lease owner repeats a message but loses none.
// A host that cannot reach the store acts as if it held the lease, and stores its changes later.
package webhook

import (
	"context"
	"net/http"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Feature returns the feature that serves the config's notify.url. A nil transport is http.DefaultTransport.
func Feature(transport http.RoundTripper) wiring.Extra {
	return func(s *wiring.Service) (host.Attachment, error) {
		if s.Role() != host.RoleHost {
			return host.Attachment{}, nil
		}
		return host.Attachment{Name: "notify", Run: func(ctx context.Context) error {
			Run(ctx, s, transport)
			return nil
		}}, nil
	}
}

func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{
		Transport: transport,
		Timeout:   postTimeout,
		// A redirected POST becomes a GET, which would succeed without delivering the message.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
