package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// Unlike the rules of TestCodeIsPlain, these cover tests too, where a misread condition hides a missing check.
func TestConditionsArePlain(t *testing.T) {
	t.Parallel()
	eachGoFile(t, func(name string) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if ast.IsGenerated(file) {
			return
		}
		for node := range ast.Preorder(file) {
			if advice := adviceOnCondition(node); advice != "" {
				t.Errorf("%s:%d: %s", name, files.Position(node.Pos()).Line, advice)
			}
		}
	})
}

// adviceOnCondition returns what to change about a node, or "".
func adviceOnCondition(node ast.Node) string {
	switch node := node.(type) {
	case *ast.BinaryExpr:
		if node.Op == token.LOR && (isBareAnd(node.X) || isBareAnd(node.Y)) {
			return "this mixes && and ||: name the parts, or put them in parentheses"
		}
	case *ast.IfStmt:
		if changesVariable(node.Init) {
			return "assign in a statement before the if"
		}
	}
	return ""
}

func isBareAnd(expression ast.Expr) bool {
	binary, is := expression.(*ast.BinaryExpr)
	return is && binary.Op == token.LAND
}

func changesVariable(statement ast.Stmt) bool {
	switch statement := statement.(type) {
	case *ast.AssignStmt:
		return statement.Tok != token.DEFINE
	case *ast.IncDecStmt:
		return true
	}
	return false
}
