package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// run is a test of another package that follows a part of the docs, which it finds with e2e.Docs.
type run struct {
	key, pkg, test string
	// pages are set if make test-frameworks runs the test on this tree's version of them.
	pages []string
}

var runs = []run{
	{key: "laravel", pkg: "frameworks", test: "TestTheFirstExampleOfLaravelRunsOnTheNewestVersion", pages: []string{"laravel.md"}},
	{key: "django-celery", pkg: "frameworks", test: "TestTheFirstExamplesOfDjangoAndCeleryRunInOneProject", pages: []string{"django.md", "celery.md"}},
	{key: "nestjs", pkg: "frameworks", test: "TestTheFirstExampleOfNestJSRunsOnTheNewestVersion", pages: []string{"nestjs.md"}},
	{key: "examples/workers", pkg: "workers", test: "TestExampleWorkers"},
}

func TestSamplesInOtherLanguagesStillRun(t *testing.T) {
	t.Parallel()
	testenv.Transport(t, "redis")
	testenv.Transport(t, "postgres")
	docs := releaseDocsWithTheseLibraries(t)
	tests := map[string][]string{}
	due := slices.DeleteFunc(slices.Clone(runs), func(r run) bool { return r.isCoveredByTestFrameworks(t) })
	for _, r := range due {
		tests[r.pkg] = append(tests[r.pkg], r.test)
	}
	outputs := map[string]string{}
	for pkg, names := range tests {
		outputs[pkg] = goTest(t, docs, pkg, names)
	}

	causes := map[string]string{}
	for _, r := range due {
		output := outputs[r.pkg]
		switch {
		case strings.Contains(output, "--- FAIL: "+r.test+" "):
			causes[r.key] = r.test + " fails on the release's docs:\n" + output
		case strings.Contains(output, "--- SKIP: "+r.test):
			testserver.Missing(t, "sdk-tools", r.test+" was skipped:\n"+output)
		case strings.Contains(output, "--- PASS: "+r.test+" "):
			causes[r.key] = ""
		default:
			t.Fatalf("%s has not run:\n%s", r.test, output)
		}
	}
	wantOnlyListedBreaks(t, breaks.Run, causes)
}

// releaseDocsWithTheseLibraries links this tree's directory sdk, which the examples load by a relative path.
func releaseDocsWithTheseLibraries(t *testing.T) string {
	dir := t.TempDir()
	for _, part := range []string{"docs/guide", "examples/workers"} {
		testenv.Must(t, os.CopyFS(filepath.Join(dir, part), os.DirFS(filepath.Join(releaseDir(t), part))))
	}
	libraries, err := filepath.Abs(filepath.Join(tree, "sdk"))
	testenv.Must(t, err)
	testenv.Must(t, os.Symlink(libraries, filepath.Join(dir, "sdk")))
	return dir
}

// goTest returns the output, which has the result of each test.
func goTest(t *testing.T, docs, pkg string, tests []string) string {
	command := exec.CommandContext(t.Context(), "go", "test", "-v", "-vet=off", "-count=1", "-timeout=30m", "-run=^("+strings.Join(tests, "|")+")$", "../"+pkg)
	command.Env = append(os.Environ(), e2e.DocsVariable+"="+docs)
	output, err := command.CombinedOutput()
	if err != nil && !strings.Contains(string(output), "--- FAIL: ") {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return string(output)
}

// isCoveredByTestFrameworks reports whether the caller, such as CI, also runs make test-frameworks, and that has the same samples.
func (r run) isCoveredByTestFrameworks(t *testing.T) bool {
	if os.Getenv("CONSUMER_TEST_FRAMEWORKS_TOO") != "1" || len(r.pages) == 0 {
		return false
	}
	for _, page := range r.pages {
		now, _ := os.ReadFile(filepath.Join(tree, "docs/guide", page)) // a page that has moved counts as changed
		if !slices.Equal(firstSectionsCode(string(now)), firstSectionsCode(read(t, releaseDir(t), "docs/guide", page))) {
			return false
		}
	}
	t.Logf("%s is left to make test-frameworks", r.key)
	return true
}

// firstSectionsCode returns the code blocks and spans above a page's second heading, where its first example is.
func firstSectionsCode(page string) []string {
	parts := strings.Split(page, "\n## ")
	return regexp.MustCompile("(?s)```.*?```|`.*?`").FindAllString(strings.Join(parts[:min(2, len(parts))], "\n"), -1)
}
