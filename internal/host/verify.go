package host

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

const (
	verifyTimeout = 10 * time.Second
	// verifyInterval is also the longest time for which a store that hangs delays a start.
	verifyInterval = time.Second
)

// verifyStores calls the Verify of all features at once. It returns those whose store gave no answer,
// and a *core.SetupError for each store that cannot be used.
func verifyStores(ctx context.Context, features []Attachment, timeout time.Duration) (unverified []Attachment, refusal error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	errs := make([]error, len(features))
	var verifying sync.WaitGroup
	for i, a := range features {
		if a.Verify != nil {
			verifying.Go(func() { errs[i] = a.Verify(ctx) })
		}
	}
	verifying.Wait()
	for i, err := range errs {
		switch {
		case setuperr.Is(err) || secret.IsDenied(err):
			refusal = errors.Join(refusal, core.Setupf("%s", err))
		case err != nil:
			unverified = append(unverified, features[i])
		}
	}
	return unverified, refusal
}

// verifyLater repeats verifyStores until every store has answered. The stores' own calls log an outage.
func verifyLater(ctx context.Context, unverified []Attachment) (refusal error) {
	for len(unverified) > 0 && refusal == nil && wait.Sleep(ctx, verifyInterval) {
		unverified, refusal = verifyStores(ctx, unverified, verifyTimeout)
	}
	return refusal
}

// VerifyProducer refuses a client that may not use its stores, whose jobs would lack their records and keys. A store
// that gives no answer does not keep it from publishing.
func (p *Publishers) VerifyProducer(ctx context.Context) error {
	if p.Role() != RoleClient || p.isVerified.Load() {
		return nil
	}
	_, refusal := verifyStores(ctx, p.features.list, verifyInterval)
	if refusal == nil {
		p.isVerified.Store(ctx.Err() == nil)
		return nil
	}
	remedy := "pass consumer.WithoutStores()"
	if path := p.Config().Path; path != "" {
		remedy = "leave state and tracking out of " + path
	}
	return core.Setupf("%s\nor, to publish jobs that have no records and cannot be cancelled, %s", refusal, remedy)
}
