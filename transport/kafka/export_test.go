package kafka

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/queue"
)

// ConfigOf returns the resolved settings of a valid binding.
func (d *Driver) ConfigOf(t testing.TB, b core.Binding) *queue.Config {
	t.Helper()
	cfg, err := d.configOf(b)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func (d *Driver) SetRiskInterval(interval time.Duration) { d.riskInterval = interval }

// DeadLetters is the store that OpenDeadLetters returns.
type DeadLetters = deadLetters
