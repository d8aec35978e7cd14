package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// featureCalls are all that the packages which change jobs may use of a feature. None tells it of a change.
var featureCalls = []string{
	"audit.From", "audit.Recorded", "fleet.Worker",
	"Checkpoints.Stored", "Outbox.HasLater", "Fleet.ReadWorkers", "Inserts.ReviewJobs", "Inserts.ReviewAll", "Tracking.CheckWorkers",
	"Inserts.ApplyCancellations", "Inserts.FirstOf",
}

// featureFields are the fields of a Deps for the features that keep something for a job.
var featureFields = strings.Fields("Breakers Checkpoints Concurrency Fleet History Idempotency Inserts Outbox Outcomes Reconciler Schedules Tracking Unique Waiting Workflows")

// brokerActs change messages or dead letters, so they belong between the steps of the path.
var brokerActs = []string{
	"transport.Drainer", "brokerops.Eraser", "brokerops.KeyResumer", "deadops.Replay", "deadops.ReplayEdited", "deadops.Purge",
}

// recordChanges are the tracker's methods that only its own answers call.
var recordChanges = []string{"Moved", "Emptied", "Purged"}

func TestNoChangeGoesAroundThePath(t *testing.T) {
	t.Parallel()
	eachGoFile(t, func(name string) {
		directory := path.Dir(name)
		changesJobs := directory == "internal/ops/manage" || directory == "internal/ops/move"
		isCaller := directory == "." || strings.HasPrefix(name, "cmd/") || strings.HasPrefix(name, "internal/web/")
		if strings.HasSuffix(name, "_test.go") || (!changesJobs && !isCaller) {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			imported := importNamed(file, selector.X)
			use := path.Base(imported) + "." + selector.Sel.Name
			// The feature addresses keeps nothing for a job, and says where a move finds them. A change to records begins in track.
			isFeature := strings.HasPrefix(imported, module+"/internal/feature/") && !slices.Contains([]string{"addresses", "track"}, path.Base(imported))
			if field, ok := selector.X.(*ast.SelectorExpr); ok && slices.Contains(featureFields, field.Sel.Name) && strings.HasSuffix(types.ExprString(field.X), "deps") {
				use = field.Sel.Name + "." + selector.Sel.Name
				isFeature = true
			}
			switch {
			case changesJobs && isFeature && !slices.Contains(featureCalls, use):
				t.Errorf("%s uses %s: let the feature answer the change in its changes.go", name, use)
			case isCaller && (slices.Contains(brokerActs, use) || use == "host.Change"):
				t.Errorf("%s uses %s: call an operation of ops/manage or ops/move", name, use)
			}
			return true
		})
		for node := range ast.Preorder(file) {
			call, isCall := node.(*ast.CallExpr)
			if !isCall {
				continue
			}
			method, isMethod := call.Fun.(*ast.SelectorExpr)
			if isMethod && slices.Contains(recordChanges, method.Sel.Name) {
				t.Errorf("%s calls %s: use Features.Change, which tells the other features too", name, method.Sel.Name)
			}
		}
	})
}

// importNamed returns the path of the package that an expression names, or "".
func importNamed(file *ast.File, expression ast.Expr) string {
	identifier, ok := expression.(*ast.Ident)
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		name := path.Base(imported)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if ok && identifier.Name == name {
			return imported
		}
	}
	return ""
}
