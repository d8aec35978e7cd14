// Package deadletters tests the dlq commands and dead-letter limits.
package deadletters

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
