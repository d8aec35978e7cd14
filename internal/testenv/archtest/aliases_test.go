package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// go doc prints "type A = p.B" and "type A p.B" without the fields of B, so a reader must be able to follow it.
func TestPublicAliasesOfStructsLeadToPublicPackages(t *testing.T) {
	t.Parallel()
	structs := map[string]bool{}   // directory.Name
	aliases := map[string]string{} // from directory.Name to directory.Name
	eachGoFile(t, func(file string) {
		if strings.HasSuffix(file, "_test.go") {
			return
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, file), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(parsed) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok || !spec.Name.IsExported() {
				continue
			}
			name := path.Dir(file) + "." + spec.Name.Name
			switch target := spec.Type.(type) {
			case *ast.StructType:
				structs[name] = true
			case *ast.SelectorExpr:
				aliases[name] = importedDirectory(parsed, target.X) + "." + target.Sel.Name
			}
		}
	})
	if !structs[aliases["..Job"]] {
		t.Fatal("the alias consumer.Job was not resolved")
	}
	for name, target := range aliases {
		isStruct := structs[target] || structs[aliases[target]]
		if isStruct && isInternal(target) && !isInternal(name) {
			t.Errorf("%s stands for %s, whose fields go doc does not show: declare it in a public package", name, target)
		}
	}
}

func isInternal(name string) bool { return strings.Contains("/"+name, "/internal/") }

// importedDirectory returns the directory of this module that a file imports under a name.
func importedDirectory(file *ast.File, qualifier ast.Expr) string {
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		name := path.Base(imported)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if id, ok := qualifier.(*ast.Ident); ok && id.Name == name {
			return strings.TrimPrefix(imported, module+"/")
		}
	}
	return ""
}
