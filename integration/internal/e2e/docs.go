package e2e

import (
	"cmp"
	"os"
	"path/filepath"
)

// DocsVariable names a directory that takes the place of the repository's root in Docs.
// With it, integration/compat has tests follow the docs of a release.
const DocsVariable = "CONSUMER_TEST_DOCS"

// Docs returns the path of a page or an example, for a test in a package below integration.
func Docs(name string) string {
	return filepath.Join(cmp.Or(os.Getenv(DocsVariable), "../.."), name)
}
