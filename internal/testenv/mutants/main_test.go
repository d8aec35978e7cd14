package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryMutantMatchesItsSourceOnce(t *testing.T) {
	t.Parallel()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, m := range allMutants() {
		if seen[m.bug] {
			t.Errorf("two mutants are described as %q", m.bug)
		}
		seen[m.bug] = true
		if _, err := newEdit(root, m); err != nil {
			t.Errorf("%s: %v", m.bug, err)
		}
	}
}

// Subtests get their names at run time, so only the runner notices that one is gone.
func TestEveryMutantNamesATestThatExists(t *testing.T) {
	t.Parallel()
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	byPackage := map[string][]string{}
	for _, m := range allMutants() {
		if byPackage[m.pkg] == nil {
			byPackage[m.pkg] = testsIn(t, filepath.Join(root, m.pkg))
		}
		name, _, _ := strings.Cut(m.test, "/")
		pattern := regexp.MustCompile(anchored(name))
		if !slices.ContainsFunc(byPackage[m.pkg], pattern.MatchString) {
			t.Errorf("%s: %s has no test %s", m.bug, m.pkg, name)
		}
	}
}

var testDeclaration = regexp.MustCompile(`\nfunc ((?:Test|Fuzz|Example)\w*)\(`)

// testsIn reads the names from the source, because go test -list would have to link the package.
func testsIn(t *testing.T, dir string) (names []string) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range testDeclaration.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}
