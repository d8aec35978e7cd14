// Package lifecycle tests signals, reloads, process control and child processes.
package lifecycle

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
