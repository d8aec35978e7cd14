package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCodeIsPlain(t *testing.T) {
	t.Parallel()
	eachGoFile(t, func(name string) {
		if strings.HasSuffix(name, "_test.go") {
			return
		}
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if ast.IsGenerated(file) {
			return
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if advice := adviceOn(node); advice != "" {
				t.Errorf("%s:%d: %s", name, files.Position(node.Pos()).Line, advice)
			}
			return true
		})
	})
}

// adviceOn returns what to change about a node, or "".
func adviceOn(node ast.Node) string {
	switch node := node.(type) {
	case *ast.AssignStmt:
		if len(node.Rhs) > 1 && slices.ContainsFunc(node.Lhs, isField) {
			return "assign one field per statement"
		}
	case *ast.SwitchStmt:
		if node.Tag == nil && slices.ContainsFunc(node.Body.List, isEmptyCase) {
			return "replace the empty case by a condition"
		}
	}
	return ""
}

func isField(expression ast.Expr) bool {
	_, is := expression.(*ast.SelectorExpr)
	return is
}

func isEmptyCase(statement ast.Stmt) bool { return len(statement.(*ast.CaseClause).Body) == 0 }
