package manual_test

import (
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

func readYAML[T any](t *testing.T, file, query string) (value T) {
	t.Helper()
	selected, err := yaml.PathString(query)
	if err == nil {
		err = selected.Read(strings.NewReader(read(t, file)), &value)
	}
	if err != nil {
		t.Fatalf("%s, %s: %v", file, query, err)
	}
	return value
}

func TestArchiveHasEveryFileThatItsManualLinksTo(t *testing.T) {
	files := strings.Fields(read(t, "scripts/archive.txt"))
	for _, file := range files {
		if found, _ := filepath.Glob(root + file); len(found) == 0 {
			t.Errorf("scripts/archive.txt lists %s, which does not exist", file)
		}
	}
	packed := func(name string) bool {
		return slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(name+"/", file+"/") })
	}
	for _, page := range markdownFiles(t) {
		for _, target := range localLinks(t, page) {
			if file, _, _ := strings.Cut(target, "#"); file != "" && packed(page) && !packed(path.Join(path.Dir(page), file)) {
				t.Errorf("%s links to %s: add it to scripts/archive.txt", page, file)
			}
		}
	}
}

func TestAutoscalerDoesNotReadAMissingDepthAsZero(t *testing.T) {
	if got := readYAML[string](t, "contrib/kubernetes/autoscaling.yaml", "$.spec.triggers[0].metadata.ignoreNullValues"); got != "false" {
		t.Errorf("ignoreNullValues is %s", got)
	}
}
