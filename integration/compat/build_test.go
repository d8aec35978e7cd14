package compat

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestSamplesAndExamplesStillCompile(t *testing.T) {
	byModule := map[string][]program{}
	for _, p := range slices.Concat(samplePrograms(t), examplePrograms(t)) {
		dir := "."
		if i := slices.IndexFunc(exampleModules, func(dir string) bool { return strings.HasPrefix(p.key+"/", dir+"/") }); i >= 0 {
			dir = exampleModules[i]
		}
		byModule[dir] = append(byModule[dir], p)
	}
	causes := map[string]string{}
	for dir, programs := range byModule {
		workspace := newWorkspace(t, dir)
		var packages []string
		for _, p := range programs {
			packages = append(packages, p.writeTo(t, workspace, dir))
		}
		for i, failure := range compile(t, workspace, packages) {
			causes[programs[i].key] = failure
		}
	}
	wantOnlyListedBreaks(t, breaks.Program, causes)
}

// newWorkspace returns a user's module with the requirements of one of the release's modules.
// With -trimpath, Go would compile this tree again as a dependency, but not as part of a workspace.
func newWorkspace(t *testing.T, moduleDir string) string {
	checkout, err := filepath.Abs(tree)
	testenv.Must(t, err)
	dir := t.TempDir()
	requirements := read(t, releaseDir(t), moduleDir, "go.mod")
	write(t, strings.Replace(requirements, "module "+module+"\n", "module shop\n", 1), dir, "go.mod")
	write(t, read(t, releaseDir(t), moduleDir, "go.sum"), dir, "go.sum")
	goCommand(t, dir, "mod", "edit", "-droprequire="+module, "-dropreplace="+module)
	goCommand(t, dir, "work", "init", ".", checkout)
	return dir
}

// writeTo returns the program's directory in the workspace. A test file becomes an ordinary one, so nothing is linked.
func (p program) writeTo(t *testing.T, workspace, moduleDir string) string {
	flatten := strings.NewReplacer(".md:", "-", "_test.go", "_tests", ".go", "")
	dir, err := filepath.Rel(moduleDir, flatten.Replace(p.key))
	testenv.Must(t, err)
	for _, file := range p.files {
		write(t, file.Source, workspace, dir, flatten.Replace(path.Base(file.Place))+".go")
	}
	return "./" + dir
}

// compile returns the errors of each package, or "" for one that compiles.
func compile(t *testing.T, workspace string, packages []string) []string {
	output := goCommand(t, workspace, append([]string{"list", "-e", "-export", "-json=Export,Error,DepsErrors"}, packages...)...)
	results := json.NewDecoder(bytes.NewReader(output))
	failures := make([]string, len(packages))
	for i := range packages {
		var result struct {
			Export     string
			Error      struct{ Err string }
			DepsErrors []struct{ Err string }
		}
		testenv.Must(t, results.Decode(&result))
		if result.Export != "" {
			continue
		}
		cause := result.Error.Err
		if len(result.DepsErrors) > 0 {
			cause = result.DepsErrors[0].Err
		}
		failures[i] = "it does not compile: " + strings.TrimSpace(cause)
	}
	return failures
}

func goCommand(t *testing.T, dir string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), "go", append([]string{"-C", dir}, args...)...)
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("go %v: %v\n%s", args, err, &stderr)
	}
	return output
}
