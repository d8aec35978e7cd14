// Package compat checks that a program that follows the user docs of the last release works with this tree.
// The file breaks.txt lists the exceptions.
package compat

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/integration/compat/internal/breaks"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// release is the commit whose docs are the promise.
const release = "8a2ca18b"

const (
	module = "github.com/goconsumer/consumer"
	tree   = "../.."
)

func TestMain(m *testing.M) { e2e.Main(m) }

var extractRelease = sync.OnceValues(func() ([]byte, error) { return exec.Command(tree+"/scripts/baseline.sh", release).Output() })

// releaseDir returns the directory with the release's files.
func releaseDir(t *testing.T) string {
	t.Helper()
	testenv.NotShort(t)
	printed, err := extractRelease()
	if err != nil {
		testserver.Missing(t, "baseline", "scripts/baseline.sh needs a clone with full history: "+err.Error())
	}
	return strings.TrimSpace(string(printed))
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	testenv.Must(t, err)
	return string(content)
}

func write(t *testing.T, content string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	testenv.Must(t, os.MkdirAll(filepath.Dir(file), 0o700))
	testenv.Must(t, os.WriteFile(file, []byte(content), 0o600))
}

func listedBreaks(t *testing.T) breaks.List {
	t.Helper()
	list, err := breaks.Parse(read(t, "breaks.txt"))
	testenv.Must(t, err)
	return list
}

// wantOnlyListedBreaks takes the key of everything that was checked, with the cause of its break or "".
func wantOnlyListedBreaks(t *testing.T, kind breaks.Kind, causes map[string]string) {
	t.Helper()
	if len(causes) == 0 {
		t.Fatalf("no %s was checked", kind)
	}
	broken := slices.DeleteFunc(slices.Sorted(maps.Keys(causes)), func(key string) bool { return causes[key] == "" })
	t.Logf("%d checked, %d broken", len(causes), len(broken))
	unlisted, stale := listedBreaks(t).Compare(kind, broken)
	for _, key := range unlisted {
		t.Errorf("%s is broken: %s\nRestore it, or add \"%s %[1]s\" to integration/compat/breaks.txt and an upgrade step to CHANGELOG.md.", key, causes[key], kind)
	}
	for _, key := range stale {
		t.Errorf("%s is not broken, or not in the release's docs: remove \"%s %[1]s\" from integration/compat/breaks.txt", key, kind)
	}
}
