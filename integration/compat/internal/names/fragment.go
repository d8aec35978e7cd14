package names

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
)

// unknown starts a chain whose first word is missing, as in .Needs(names...) or Cron: "0 3 * * *".
const unknown = "_"

// header matches an HTTP header such as Retry-After, which Go would parse as a subtraction.
var header = regexp.MustCompile(`^\w+-\w`)

// parseFragment returns nil for a text that is not Go, such as a command or a message.
func parseFragment(code string) ast.Node {
	if header.MatchString(code) {
		return nil
	}
	code = strings.ReplaceAll(code, "…", unknown)
	if strings.HasPrefix(code, ".") {
		code = unknown + code
	}
	for _, frame := range []string{"var _ = _{%s}", "func _() {\n%s\n}", "%s"} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package _\n"+fmt.Sprintf(frame, code), parser.SkipObjectResolution)
		if err == nil {
			return file
		}
	}
	return nil
}

// inCode returns the chains of a code span or a fragment.
func inCode(code string) []reference {
	fragment := parseFragment(code)
	if fragment == nil {
		return nil
	}
	var references []reference
	// taken holds the identifiers and selectors that are no chain of their own.
	taken := map[ast.Node]bool{}
	for node := range ast.Preorder(fragment) {
		if taken[node] {
			continue
		}
		switch node := node.(type) {
		case *ast.Ident, *ast.SelectorExpr:
			references = append(references, reference{words: chain(node, taken)})
		case *ast.CallExpr:
			references = append(references, reference{words: chain(node, taken), called: true})
		case *ast.CompositeLit:
			references = append(references, inLiteral(node, taken)...)
		case *ast.FuncDecl:
			taken[node.Name] = true
		case *ast.KeyValueExpr:
			taken[node.Key] = true
		}
	}
	return references
}

// inLiteral returns a chain for each field, as RetryPolicy, BaseDelay for RetryPolicy{BaseDelay: d}.
func inLiteral(literal *ast.CompositeLit, taken map[ast.Node]bool) []reference {
	if literal.Type == nil {
		return nil
	}
	if slice, isSlice := literal.Type.(*ast.ArrayType); isSlice {
		for _, element := range literal.Elts {
			if inner, isLiteral := element.(*ast.CompositeLit); isLiteral && inner.Type == nil {
				inner.Type = slice.Elt
			}
		}
	}
	var references []reference
	for _, key := range keysOf(literal) {
		references = append(references, reference{words: append(chain(literal.Type, taken), key)})
	}
	return references
}

// chain returns the words of an expression without its arguments, and adds their nodes to taken.
func chain(node ast.Node, taken map[ast.Node]bool) []string {
	var words []string
	switch node := node.(type) {
	case *ast.Ident:
		words = []string{node.Name}
	case *ast.SelectorExpr:
		words = append(chain(node.X, taken), chain(node.Sel, taken)...)
	case *ast.CallExpr:
		words = chain(node.Fun, taken)
	case *ast.IndexExpr:
		words = chain(node.X, taken)
	default:
		return []string{unknown}
	}
	taken[node] = true
	return words
}
