package names

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// listedPackage is an element of the output of go list.
type listedPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
}

// Load reads the public packages of the module in dir.
//
// It checks the declarations in the module's source, because compiling a whole release takes minutes. The dependencies
// are compiled, since the build cache nearly always has them.
func Load(dir, module string) (*API, error) {
	all, err := goList(dir, "-find", "-json=ImportPath,Name,GoFiles", "./...")
	if err != nil {
		return nil, err
	}
	var public []string
	for _, pkg := range all {
		isLibrary := len(pkg.GoFiles) > 0 && pkg.Name != "main"
		if isLibrary && !private.MatchString(strings.TrimPrefix(pkg.ImportPath, module+"/")) {
			public = append(public, pkg.ImportPath)
		}
	}
	needed, err := goList(dir, append([]string{"-deps", "-json=ImportPath,Dir,GoFiles"}, public...)...)
	if err != nil {
		return nil, err
	}
	var own []listedPackage
	var paths, foreign []string
	for _, pkg := range needed {
		paths = append(paths, pkg.ImportPath)
		if strings.HasPrefix(pkg.ImportPath+"/", module+"/") {
			own = append(own, pkg)
		} else {
			foreign = append(foreign, pkg.ImportPath)
		}
	}
	packages, err := newModuleImporter(dir, foreign)
	if err != nil {
		return nil, err
	}
	// go list puts each package after its dependencies.
	for _, pkg := range own {
		err = packages.check(pkg)
		if err != nil {
			return nil, fmt.Errorf("check package %s: %w", pkg.ImportPath, err)
		}
	}
	slices.Sort(paths)
	return newAPI(module, packages, paths)
}

func goList(dir string, args ...string) ([]listedPackage, error) {
	var stderr bytes.Buffer
	list := exec.Command("go", append([]string{"-C", dir, "list"}, args...)...)
	list.Stderr = &stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages in %s: %w\n%s", dir, err, &stderr)
	}
	var packages []listedPackage
	decoder := json.NewDecoder(bytes.NewReader(output))
	for decoder.More() {
		var pkg listedPackage
		err = decoder.Decode(&pkg)
		if err != nil {
			return nil, err
		}
		packages = append(packages, pkg)
	}
	return packages, nil
}

// moduleImporter has the module's own packages from their source, and the others from the compiler's export data.
type moduleImporter struct {
	files    *token.FileSet
	checked  map[string]*types.Package
	compiled types.Importer
}

func newModuleImporter(dir string, foreign []string) (*moduleImporter, error) {
	compiled, err := goList(dir, append([]string{"-export", "-json=ImportPath,Export"}, foreign...)...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for _, pkg := range compiled {
		exports[pkg.ImportPath] = pkg.Export
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	files := token.NewFileSet()
	return &moduleImporter{files: files, checked: map[string]*types.Package{}, compiled: importer.ForCompiler(files, "gc", open)}, nil
}

// Import implements types.Importer.
func (s *moduleImporter) Import(path string) (*types.Package, error) {
	pkg, isOwn := s.checked[path]
	if isOwn {
		return pkg, nil
	}
	return s.compiled.Import(path)
}

// check adds a package whose dependencies the importer has.
func (s *moduleImporter) check(pkg listedPackage) error {
	var parsed []*ast.File
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(s.files, filepath.Join(pkg.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		parsed = append(parsed, file)
	}
	config := types.Config{Importer: s, IgnoreFuncBodies: true}
	checked, err := config.Check(pkg.ImportPath, s.files, parsed, nil)
	s.checked[pkg.ImportPath] = checked
	return err
}
