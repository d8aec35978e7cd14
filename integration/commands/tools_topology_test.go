package commands

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/transport"
)

func TestTopologyApplyCreatesWhatExplainLists(t *testing.T) {
	t.Parallel()
	e2e.EachBrokerInEveryTier(t, func(t *testing.T, b e2e.Broker) {
		if tables, ok := b.(*e2e.Postgres); ok {
			tables.DB = tables.Server.Empty(t)
		}
		l := newToolLab(t, b)
		explained := runToolJSON[describe.Explanation](l, 0, "explain", "--process="+b.Transport())
		if len(explained.Topology) == 0 || explained.Retries[0].Total.Min != (63*time.Hour+6*time.Minute+7*time.Second).Seconds() {
			t.Fatalf("explain: %+v", explained)
		}
		if b.Transport() != "redis" { // Redis creates keys on first use
			runTool(l, 1, "topology", "diff")
			if out := runTool(l, 0, "topology", "apply"); !strings.Contains(out, "created") {
				t.Errorf("apply printed:\n%s", out)
			}
		}
		ids := strings.Fields(runTool(l, 0, "publish", "--process="+b.Transport(), "--type=play.job"))
		applied := runToolJSON[[]transport.Object](l, 0, "topology", "apply")
		if !slices.EqualFunc(applied, explained.Topology, func(a, b transport.Object) bool { return a.Name == b.Name && a.Detail != "created" }) {
			t.Errorf("apply lists %+v\nexplain lists %+v", applied, explained.Topology)
		}
		runTool(l, 0, "topology", "diff")
		e2e.SameIDs(t, "ready", l.Contents("play").Ready, ids)
	})
}
