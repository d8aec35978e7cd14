package compat

import (
	"io/fs"
	"os"
	"testing"
)

// glob returns the release's files that match one of the patterns. Each pattern must have a match.
func glob(t *testing.T, patterns ...string) []string {
	t.Helper()
	var files []string
	for _, pattern := range patterns {
		matches, err := fs.Glob(os.DirFS(releaseDir(t)), pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("the release has no %s: %v", pattern, err)
		}
		files = append(files, matches...)
	}
	return files
}

// markdownPages returns the pages of the user docs. The Chinese README has the samples and names of the English one.
func markdownPages(t *testing.T) []string {
	return glob(t, "README.md", "docs/README.md", "docs/guide/*.md", "docs/reference/*.md", "examples/README.md", "examples/*/README.md", "sdk/*/README.md")
}
