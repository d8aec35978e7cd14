package names

import (
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// API is the type information of one version of a module.
type API struct {
	module   string
	importer types.Importer
	// public holds the packages that are meant for import. The root is the first.
	public []*types.Package
	// foreign holds the import paths of the module's dependencies.
	foreign []string
	// typeNames holds the public names of each type, by its declaration. A name in the root is the first.
	typeNames map[*types.TypeName][]*types.TypeName
}

// private matches the directories of internal packages, examples and test harnesses.
var private = regexp.MustCompile(`(^|/)internal(/|$)|^examples/|^integration/`)

// newAPI takes the sorted paths of all packages that the importer has.
func newAPI(module string, importer types.Importer, paths []string) (*API, error) {
	a := &API{module: module, importer: importer, typeNames: map[*types.TypeName][]*types.TypeName{}}
	for _, path := range paths {
		if !a.contains(path) {
			a.foreign = append(a.foreign, path)
			continue
		}
		if private.MatchString(a.dir(path)) {
			continue
		}
		pkg, err := importer.Import(path)
		if err != nil {
			return nil, err
		}
		a.addPublic(pkg)
	}
	return a, nil
}

func (a *API) addPublic(pkg *types.Package) {
	a.public = append(a.public, pkg)
	for _, word := range pkg.Scope().Names() {
		name, isType := pkg.Scope().Lookup(word).(*types.TypeName)
		if !isType || !name.Exported() {
			continue
		}
		if declared := a.declaration(name.Type()); declared != nil {
			a.typeNames[declared] = append(a.typeNames[declared], name)
		}
	}
}

// Dirs returns the directories of the public packages. That of the root is ".".
func (a *API) Dirs() []string {
	var dirs []string
	for _, pkg := range a.public {
		dirs = append(dirs, a.dir(pkg.Path()))
	}
	return dirs
}

func (a *API) root() *types.Package { return a.public[0] }

func (a *API) contains(path string) bool { return strings.HasPrefix(path+"/", a.module+"/") }

func (a *API) dir(path string) string {
	if path == a.module {
		return "."
	}
	return strings.TrimPrefix(path, a.module+"/")
}

// lookup returns a top-level name of any package, or nil.
func (a *API) lookup(path, word string) types.Object {
	pkg, err := a.importer.Import(path)
	if err != nil {
		return nil
	}
	return pkg.Scope().Lookup(word)
}

// declaration returns the declaration of a type, or of the type that it points to. It returns nil
// unless the module declares that type.
func (a *API) declaration(t types.Type) *types.TypeName {
	if pointer, isPointer := types.Unalias(t).(*types.Pointer); isPointer {
		t = pointer.Elem()
	}
	named, isNamed := types.Unalias(t).(*types.Named)
	if !isNamed || named.Obj().Pkg() == nil || !a.contains(named.Obj().Pkg().Path()) {
		return nil
	}
	return named.Origin().Obj()
}

// nameOf returns the name of a declared type for a reader who uses the given packages: its name in the
// first of them that has one, or else its first public name, or else the declaration itself.
func (a *API) nameOf(declared *types.TypeName, used ...*types.Package) *types.TypeName {
	public := a.typeNames[declared]
	for _, pkg := range used {
		if i := slices.IndexFunc(public, func(name *types.TypeName) bool { return name.Pkg() == pkg }); i >= 0 {
			return public[i]
		}
	}
	if len(public) > 0 {
		return public[0]
	}
	return declared
}

// memberOf returns an exported field or method of a type, or nil.
func memberOf(t types.Type, word string) types.Object {
	if !token.IsExported(word) {
		return nil
	}
	member, _, _ := types.LookupFieldOrMethod(t, true, nil, word)
	return member
}

// parts returns the types from which a type is composed. It does not look into a named type.
func parts(t types.Type) []types.Type {
	switch t := types.Unalias(t).(type) {
	case *types.Map:
		return []types.Type{t.Key(), t.Elem()}
	case interface{ Elem() types.Type }:
		return []types.Type{t.Elem()}
	case *types.Signature:
		return []types.Type{t.Params(), t.Results()}
	case *types.Named:
		return slices.Collect(t.TypeArgs().Types())
	case *types.Tuple:
		var list []types.Type
		for variable := range t.Variables() {
			list = append(list, variable.Type())
		}
		return list
	}
	return nil
}
