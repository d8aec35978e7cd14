package consumertest_test

import (
	"context"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/consumertest"
)

func TestAHandlerUnderTestSetsTheLimitOfAKey(t *testing.T) {
	t.Parallel()
	upgrade := consumer.Define[struct{}]("plans", "plan.upgrade")
	limited := consumer.WithQueue("plans", consumer.QueueConfig{
		ConcurrencyLimit: consumer.ConcurrencyLimit{Limit: 1, By: "meta.tenantId"},
		RateLimit:        consumer.RateLimit{Limit: 1, Per: time.Hour, By: "meta.tenantId"},
	})
	register := func(w *consumer.Worker) {
		upgrade.Handle(w, func(ctx context.Context, _ struct{}) error {
			return consumer.ClientFrom(ctx).SetKeyLimit(ctx, "plans", "acme", consumer.KeyLimit{Concurrency: 10})
		})
	}
	for _, result := range consumertest.RunBulk(t, register, upgrade, make([]struct{}, 3), limited) {
		if result.Outcome != consumertest.Succeeded {
			t.Error(result)
		}
	}
}
