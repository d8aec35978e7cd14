package archtest

import (
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var audience = regexp.MustCompile(`^Package \w+, (for applications|for plug-in authors|for applications and plug-in authors),`)

// A list of packages shows only the first sentence of each, so that is where a reader chooses what to import.
func TestPublicPackagesSayWhoImportsThem(t *testing.T) {
	t.Parallel()
	docs := map[string]string{}
	eachGoFile(t, func(name string) {
		directory := path.Dir(name)
		top, _, _ := strings.Cut(directory, "/")
		if isInternal(directory) || top == "integration" || top == "examples" || strings.HasSuffix(name, "_test.go") {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if file.Name.Name != "main" && !strings.Contains(name, "/node_modules/") {
			docs[directory] += file.Doc.Text()
		}
	})
	if docs["."] == "" {
		t.Fatal("the doc of the root package was not found")
	}
	for directory, doc := range docs {
		if !audience.MatchString(doc) {
			t.Errorf("%s: the package's doc must say who imports it, and match %s", directory, audience)
		}
	}
}

func isInternal(directory string) bool { return strings.Contains("/"+directory+"/", "/internal/") }
