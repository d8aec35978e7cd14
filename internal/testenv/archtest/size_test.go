package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoInternalTypeHasOverFortyMethods(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	eachGoFile(t, func(name string) {
		isInternal := strings.HasPrefix(name, "internal/") || strings.HasPrefix(name, "cmd/")
		if !isInternal || strings.HasSuffix(name, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if method, ok := declaration.(*ast.FuncDecl); ok && method.Recv != nil {
				counts[path.Dir(name)+"."+strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*")]++
			}
		}
	})
	if counts["internal/host.Stores"] == 0 {
		t.Fatal("the roles were not read")
	}
	for name, count := range counts {
		if count > 40 {
			t.Errorf("%s has %d methods: split it by role", name, count)
		}
	}
}
