// Package commands tests publish, stats and terminal output.
package commands

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
