package telemetry_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/telemetry"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

func TestRiskIsLoggedOnceAndExportedUntilResolved(t *testing.T) {
	t.Parallel()
	resolved := core.Event{Kind: eventkind.Risks, Process: "p", Cause: "policy"}
	found := resolved
	found.N, found.Risks = 1, []core.Risk{{Object: "orders.dead", Problem: "expires", Fix: "clear it"}}
	lines := logged(t, nil, found, found, resolved, resolved)
	if len(lines) != 2 || lines[0]["level"] != "ERROR" || lines[0]["fix"] != "clear it" || lines[1]["msg"] != "broker.risk_resolved" {
		t.Errorf("logged %v", lines)
	}
	m := telemetry.NewMetrics()
	for i, e := range []core.Event{found, resolved} {
		m.Listener()(&e)
		if got := scrape(t, m); !strings.Contains(got, `consumer_broker_risks{check="policy",process="p"} `+[]string{"1", "0"}[i]) {
			t.Errorf("after event %d:\n%s", i, got)
		}
	}
}
