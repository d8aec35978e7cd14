package cluster

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// AdminTimeout limits one administrative operation.
const AdminTimeout = 15 * time.Second

// WithTimeout limits ctx to AdminTimeout.
func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, AdminTimeout)
}

// Sleep waits for d and returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// EachBroker calls check with the API versions of each reachable broker. Unreachable
// brokers may be restarting, so they are an error only if none answers.
func EachBroker(ctx context.Context, adm *kadm.Client, check func(kadm.BrokerApiVersions) error) error {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	const doing = "ask the brokers for their versions"
	brokers, err := adm.ApiVersions(ctx)
	if err != nil {
		return Wrap(doing, err)
	}
	var last error
	answered := false
	for _, b := range brokers {
		if b.Err != nil {
			last = b.Err
			continue
		}
		if err := check(b); err != nil {
			return err
		}
		answered = true
	}
	if !answered {
		return Wrap(doing, last)
	}
	return nil
}

// coordinatorTimeout limits the wait for a group coordinator. A new cluster creates its
// offsets topic on the first request, and the client does not wait for that.
const coordinatorTimeout = 3 * time.Second

// RetryCoordinator repeats a request while the group coordinator is unavailable.
func RetryCoordinator(ctx context.Context, ask func() error) error {
	for until := time.Now().Add(coordinatorTimeout); ; {
		if err := ask(); !kerr.IsRetriable(err) || time.Now().After(until) || !Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// Commits returns the committed offsets of a group.
func Commits(ctx context.Context, adm *kadm.Client, group string) (commits kadm.OffsetResponses, err error) {
	err = RetryCoordinator(ctx, func() (err error) {
		commits, err = adm.FetchOffsets(ctx, group)
		return err
	})
	return commits, err
}
