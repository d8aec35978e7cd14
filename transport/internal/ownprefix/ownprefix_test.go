package ownprefix_test

import (
	"testing"

	"github.com/goconsumer/consumer/transport/internal/ownprefix"
)

func TestDifferentQueuesNeverShareTheirOwnNames(t *testing.T) {
	t.Parallel()
	queueOf := map[string]string{}
	for _, queue := range []string{"orders", "billing", "billing.orders", "billing.billing.orders"} {
		for _, prefix := range []string{"", "billing", "billing.orders", queue} {
			name := ownprefix.Name(prefix, queue)
			if other, taken := queueOf[name]; taken && other != queue {
				t.Errorf("%s and %s both get %s", queue, other, name)
			}
			queueOf[name] = queue
		}
	}
}
