// Package commands tests what an operator runs: publish and stats, the dlq commands (deadletters_*),
// groups of failures (failures_*), actions on many jobs (bulkactions_*), and doctor, explain,
// topology, move and bench (tools_*).
package commands

import (
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
