package weight

import (
	"encoding/json"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

// callWriter writes a package that calls functions with zero values.
type callWriter struct {
	imports map[string]string // names by path
	calls   strings.Builder
}

func (w *callWriter) nameOf(p *types.Package) string {
	if w.imports[p.Path()] == "" {
		w.imports[p.Path()] = fmt.Sprint(p.Name(), len(w.imports))
	}
	return w.imports[p.Path()]
}

func (w *callWriter) zero(t types.Type) string {
	return "(*new(" + types.TypeString(t, w.nameOf) + "))"
}

// call writes a function for each call, because the compiler inlines less into a large one.
func (w *callWriter) call(callee string, signature *types.Signature) {
	required := signature.Params().Len()
	if signature.Variadic() {
		required--
	}
	var args []string
	for i := range required {
		args = append(args, w.zero(signature.Params().At(i).Type()))
	}
	fmt.Fprintf(&w.calls, "func init() { %s(%s) }\n", callee, strings.Join(args, ", "))
}

// callAll calls an exported function, or the methods of an exported type. Each type parameter is int.
func (w *callWriter) callAll(t *testing.T, object types.Object) {
	name := w.nameOf(object.Pkg()) + "." + object.Name()
	typ := object.Type()
	if generic, ok := typ.(interface{ TypeParams() *types.TypeParamList }); ok && generic.TypeParams().Len() > 0 {
		var err error
		typ, err = types.Instantiate(nil, typ, []types.Type{types.Typ[types.Int]}, true)
		testenv.Must(t, err)
		name += "[int]"
	}
	switch typ := typ.(type) {
	case *types.Signature:
		w.call(name, typ)
	case *types.Named:
		for method := range typ.Methods() {
			if _, isType := object.(*types.TypeName); isType && method.Exported() {
				w.call(w.zero(types.NewPointer(typ))+"."+method.Name(), method.Signature())
			}
		}
	}
}

func (w *callWriter) source() string {
	text := "package jobs\n"
	for path, name := range w.imports {
		text += fmt.Sprintf("import %s %q\n", name, path)
	}
	return text + w.calls.String()
}

// callsOfTheWholeAPI returns the source of a package that calls every function and method of package consumer.
func callsOfTheWholeAPI(t *testing.T) string {
	objects := objectsOf(t, module)
	open := func(path string) (io.ReadCloser, error) { return os.Open(objects[path]) }
	api, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(module)
	testenv.Must(t, err)
	w := &callWriter{imports: map[string]string{}}
	for _, name := range api.Scope().Names() {
		if token.IsExported(name) {
			w.callAll(t, api.Scope().Lookup(name))
		}
	}
	return w.source()
}

func TestNoCallOfTheAPILeadsToTheHost(t *testing.T) {
	testenv.Full(t)
	source := callsOfTheWholeAPI(t)
	if !strings.Contains(source, ".Recommended()") || !strings.Contains(source, ".Publish(") {
		t.Fatalf("calls are missing:\n%s", source)
	}
	calls := filepath.Join(t.TempDir(), "calls.go")
	testenv.Must(t, os.WriteFile(calls, []byte(source), 0o600))
	replacement, err := json.Marshal(map[string]any{"Replace": map[string]string{"testdata/jobs/jobs.go": calls}})
	testenv.Must(t, err)
	overlay := filepath.Join(t.TempDir(), "overlay.json")
	testenv.Must(t, os.WriteFile(overlay, replacement, 0o600))

	// A package that loads wiring.Service compiles the methods of its generic fields.
	marker := "Pointer[" + module + "/internal/config.Config]).Load"
	symbolsOf := func(args ...string) string {
		return runGo(t, "tool", "nm", objectsOf(t, args...)[args[len(args)-1]])
	}
	if !strings.Contains(symbolsOf(module), marker) {
		t.Fatalf("package consumer has no symbol %s: name another one", marker)
	}
	if strings.Contains(symbolsOf("-overlay", overlay, module+"/integration/weight/testdata/jobs"), marker) {
		t.Error("a field, a method or an inlined function of package consumer leads to wiring.Service: " +
			"hide the field, make the method a function, or add //go:noinline; go build -gcflags=-m lists what can be inlined")
	}
}
