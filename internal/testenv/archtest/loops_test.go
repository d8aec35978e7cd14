package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ownLoops has the files of features that may pause in a loop, by reason.
var ownLoops = map[string][]string{
	"a caller waits for the result": {
		"fleet/control.go", "fleet/overview.go", "jobtypes/jobtypes.go", "unique/publish.go", "workflow/list.go", "workflow/run.go",
		"tracking/track/actions.go", "tracking/track/actions_republish_start.go", "tracking/track/health_lookup.go",
		"tracking/track/queries_events.go", "tracking/track/queries_wait.go", "tracking/track/recorder_confirm.go",
	},
	"it serves a queue or an application's database": {
		"inserts/feature.go", "outbox/drain.go", "outbox/metrics.go", "outbox/relay.go", "sqldead/store.go",
	},
	"it publishes the ticks of schedules": {"schedule/dispatcher.go", "schedule/runner.go"},
}

func TestFeaturesBringNoLoopOfTheirOwn(t *testing.T) {
	t.Parallel()
	allowed := slices.Concat(slices.Collect(maps.Values(ownLoops))...)
	eachGoFile(t, func(name string) {
		short, isFeature := strings.CutPrefix(name, "internal/feature/")
		if !isFeature || strings.HasSuffix(name, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		hasLoop, isAllowed := hasTimedLoop(file), slices.Contains(allowed, short)
		if hasLoop && !isAllowed {
			t.Errorf("%s has a timed loop: use Store.Renewal, Stores.Writer or Stores.Poll", name)
		}
		if isAllowed && !hasLoop {
			t.Errorf("%s has no timed loop: remove it from ownLoops", name)
		}
	})
}

func hasTimedLoop(file *ast.File) bool {
	for node := range ast.Preorder(file) {
		loop, isLoop := node.(*ast.ForStmt)
		if isLoop && callsAny(loop, "wait.Sleep", "time.Sleep", "time.After", "time.NewTimer") {
			return true
		}
	}
	return callsAny(file, "time.NewTicker", "time.Tick", "wait.Every")
}

func callsAny(within ast.Node, functions ...string) bool {
	for node := range ast.Preorder(within) {
		call, isCall := node.(*ast.CallExpr)
		if isCall && slices.Contains(functions, types.ExprString(call.Fun)) {
			return true
		}
	}
	return false
}
