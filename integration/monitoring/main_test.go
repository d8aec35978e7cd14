// Package monitoring tests what operators are told: job records and traces (tracking_*), heartbeats and
// control (fleet_*), rates (history_*), and the files in contrib on a real Prometheus.
//
// The ledger_* files compare every figure with the runs that handlers have recorded.
// ledger_truth_test.go derives the facts, ledger_sources_test.go reads the CLI, REST and the metrics,
// and ledger_figures_test.go pairs the two. To check another figure, add a row there.
package monitoring

import (
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const limit = 30 * time.Second
