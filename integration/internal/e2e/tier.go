package e2e

import (
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// EachBrokerIfFull is EachBroker in the full tier, and otherwise runs on Redis only.
func EachBrokerIfFull(t *testing.T, test func(t *testing.T, b Broker)) {
	t.Helper()
	if testenv.IsFull() {
		EachBroker(t, test)
	} else {
		On(t, test, "Redis")
	}
}
