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

func TestNoInternalTypeHasOverFortyMethods(t *testing.T) {
	t.Parallel()
	methods := map[string][]string{}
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
				receiver := path.Dir(name) + "." + strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*")
				methods[receiver] = append(methods[receiver], method.Name.Name)
			}
		}
	})
	if methods["internal/host.Stores"] == nil {
		t.Fatal("the roles were not read")
	}
	for name, all := range methods {
		slices.Sort(all) // A method can have a file for each system.
		if count := len(slices.Compact(all)); count > 40 {
			t.Errorf("%s has %d methods: split it by role", name, count)
		}
	}
}
