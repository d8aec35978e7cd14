package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// switchVariable names the mutant that is active in a binary built from switchedSources.
const switchVariable = "CONSUMER_MUTANT"

// edit is a mutant applied to its file.
type edit struct {
	mutant
	path, source string

	// branch is a statement that runs the mutated function body when the mutant is active.
	// It is empty if the mutant is outside a function and so needs a build of its own.
	branch      string
	offset      int // where branch is inserted
	packageName string
}

func newEdit(root string, m mutant) (edit, error) {
	e := edit{mutant: m, path: filepath.Join(root, filepath.FromSlash(m.file))}
	source, err := os.ReadFile(e.path)
	if err != nil {
		return e, err
	}
	e.source = string(source)
	if n := strings.Count(e.source, m.old); n != 1 {
		return e, fmt.Errorf("the text to replace occurs %d times in %s, want once", n, m.file)
	}
	if filepath.Ext(m.file) == ".go" {
		err = e.findBranch()
	}
	return e, err
}

func (e *edit) mutate(text string) string { return strings.Replace(text, e.old, e.new, 1) }

func (e *edit) findBranch() error {
	file, err := parser.ParseFile(token.NewFileSet(), e.path, e.source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	text := func(n ast.Node) string { return e.source[n.Pos()-file.FileStart : n.End()-file.FileStart] }
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		body := text(f.Body)
		// recover stops working when it moves into a nested function.
		if !strings.Contains(body, e.old) || strings.Contains(body, "recover()") {
			continue
		}
		call := fmt.Sprintf("func() %s(); return", e.mutate(body))
		if f.Type.Results != nil {
			call = fmt.Sprintf("return func() %s %s()", text(f.Type.Results), e.mutate(body))
		}
		e.branch = fmt.Sprintf("if activeMutant == %q { %s };", e.bug, call)
		e.offset = int(f.Body.Lbrace-file.FileStart) + 1
		e.packageName = file.Name.Name
	}
	return nil
}

// switchedSources returns files, by path, that contain the branches of all edits. One build
// then serves them all, which saves a compilation per mutant.
func switchedSources(edits []edit) map[string]string {
	files := map[string]string{}
	lastFirst := func(a, b edit) int { return b.offset - a.offset }
	for _, e := range slices.SortedStableFunc(slices.Values(edits), lastFirst) {
		if e.branch == "" {
			continue
		}
		source, ok := files[e.path]
		if !ok {
			source = e.source
		}
		files[e.path] = source[:e.offset] + e.branch + source[e.offset:]
		files[filepath.Join(filepath.Dir(e.path), "active_mutant.go")] = fmt.Sprintf(
			"package %s\nimport \"os\"\nvar activeMutant = os.Getenv(%q)\n", e.packageName, switchVariable)
	}
	return files
}

// writeOverlay stores the files in dir and returns the argument of the go command's -overlay.
func writeOverlay(dir string, files map[string]string) (string, error) {
	replace := map[string]string{}
	for i, path := range slices.Sorted(maps.Keys(files)) {
		replace[path] = filepath.Join(dir, fmt.Sprint(i, "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], []byte(files[path]), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}
