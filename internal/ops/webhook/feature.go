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
	"github.com/goconsumer/consumer/internal/ops/status"
	"github.com/goconsumer/consumer/internal/state"
)

// Deps are the parts of a program that the notifications use.
type Deps struct {
	*host.Settings
	Stores interface {
		FleetStore() (store *state.Store, shared bool, err error)
		State() (*state.Store, error)
	}
	Outcomes interface{ HasUnreportedWriteErrors() bool }
	Status   *status.Deps
}

// Attachment makes a host serve the config's notify.url. A nil transport is http.DefaultTransport.
func Attachment(deps *Deps, transport http.RoundTripper) host.Attachment {
	if deps.Role() != host.RoleHost {
		return host.Attachment{}
	}
	return host.Attachment{Name: "notify", Run: func(ctx context.Context) error {
		Run(ctx, deps, transport)
		return nil
	}}
}

func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{
		Transport: transport,
		Timeout:   postTimeout,
		// A redirected POST becomes a GET, which would succeed without delivering the message.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
