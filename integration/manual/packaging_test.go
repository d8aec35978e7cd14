package manual_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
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

func TestWorkflowProvidesTheLintersAndASandboxedBrowser(t *testing.T) {
	const workflow = ".github/workflows/ci.yml"
	installed := append(strings.Fields(read(t, workflow)), "npm") // the runner has its own Node.js
	scripts, _ := fs.Glob(os.DirFS(root), "scripts/lint/*.sh")
	var lint strings.Builder
	for _, script := range scripts {
		lint.WriteString(read(t, script))
	}
	needed := regexp.MustCompile(`(?m)(?:^need \S+|apt_install) ([a-z][\w.-]+)`).FindAllStringSubmatch(lint.String(), -1)
	if len(needed) == 0 {
		t.Error("found no package in the lint scripts")
	}
	for _, match := range needed {
		if !slices.Contains(installed, match[1]) {
			t.Errorf("%s does not install %s", workflow, match[1])
		}
	}
	if browser := readYAML[string](t, workflow, "$.jobs.check.env.CONSUMER_TEST_CHROMIUM"); browser != "google-chrome" {
		t.Errorf("Ubuntu's AppArmor rules allow a sandbox for google-chrome, not for %s", browser)
	}
}

func TestAutoscalerDoesNotReadAMissingDepthAsZero(t *testing.T) {
	if got := readYAML[string](t, "contrib/kubernetes/autoscaling.yaml", "$.spec.triggers[0].metadata.ignoreNullValues"); got != "false" {
		t.Errorf("ignoreNullValues is %s", got)
	}
}
