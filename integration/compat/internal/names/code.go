package names

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
)

// readProgram adds the names that the files of one package use.
func (f *finder) readProgram(program []File, page *context) error {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, file := range program {
		parsed, err := parser.ParseFile(positions, file.Place, file.Source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, parsed)
	}
	info := &types.Info{
		Types:      map[ast.Expr]types.TypeAndValue{},
		Uses:       map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	// An example may import a module that the release does not. The checker still resolves the other names.
	config := types.Config{Importer: f.importer, Error: func(error) {}}
	pkg, _ := config.Check("program", positions, files, info)
	imported := slices.DeleteFunc(slices.Clone(f.public), func(public *types.Package) bool { return !slices.Contains(pkg.Imports(), public) })
	for i, file := range files {
		for node := range ast.Preorder(file) {
			for _, s := range f.usedBy(node, info, imported) {
				f.add(s, program[i].Place)
				f.show(page, s)
			}
		}
	}
	return nil
}

func (f *finder) usedBy(node ast.Node, info *types.Info, imported []*types.Package) []symbol {
	switch node := node.(type) {
	case *ast.SelectorExpr:
		if selection := info.Selections[node]; selection != nil {
			return f.members(selection.Recv(), node.Sel.Name, imported...)
		}
		if object := info.Uses[node.Sel]; object != nil && slices.Contains(imported, object.Pkg()) {
			return topLevel(node.Sel.Name, object.Pkg())
		}
	case *ast.CompositeLit:
		var fields []symbol
		for _, key := range keysOf(node) {
			fields = append(fields, f.members(info.TypeOf(node), key, imported...)...)
		}
		return fields
	}
	return nil
}

// members returns the symbol of a member, or none unless the module declares the type and the type has that member.
func (f *finder) members(t types.Type, word string, used ...*types.Package) []symbol {
	declared := f.declaration(t)
	if declared == nil || memberOf(declared.Type(), word) == nil {
		return nil
	}
	return []symbol{{object: f.nameOf(declared, used...), member: word}}
}

// keysOf returns the keys of a literal that can be names of fields.
func keysOf(literal *ast.CompositeLit) []string {
	var keys []string
	for _, element := range literal.Elts {
		pair, isPair := element.(*ast.KeyValueExpr)
		if !isPair {
			continue
		}
		if key, isWord := pair.Key.(*ast.Ident); isWord {
			keys = append(keys, key.Name)
		}
	}
	return keys
}
