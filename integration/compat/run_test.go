package compat

import (
	"os"
	"os/exec"
	"path/filepath"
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
}

var runs = []run{
	{key: "laravel", pkg: "frameworks", test: "TestTheFirstExampleOfLaravelRunsOnTheNewestVersion"},
	{key: "django-celery", pkg: "frameworks", test: "TestTheFirstExamplesOfDjangoAndCeleryRunInOneProject"},
	{key: "nestjs", pkg: "frameworks", test: "TestTheFirstExampleOfNestJSRunsOnTheNewestVersion"},
	{key: "examples/workers", pkg: "workers", test: "TestExampleWorkers"},
}

func TestSamplesInOtherLanguagesStillRun(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	testenv.Transport(t, "redis")
	testenv.Transport(t, "postgres")
	docs := releaseDocsWithTheseLibraries(t)
	tests := map[string][]string{}
	for _, r := range runs {
		tests[r.pkg] = append(tests[r.pkg], r.test)
	}
	outputs := map[string]string{}
	for pkg, names := range tests {
		outputs[pkg] = goTest(t, docs, pkg, names)
	}

	causes := map[string]string{}
	for _, r := range runs {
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
