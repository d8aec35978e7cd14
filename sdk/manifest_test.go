package sdk_test

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
)

//go:generate go test -run TestRootManifestsPointToTheLibraries -update

var update = flag.Bool("update", false, "rewrite the manifests in the repository's root")

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// npm and Composer install from a git URL only with a manifest in its root.
func TestRootManifestsPointToTheLibraries(t *testing.T) {
	node := strings.ReplaceAll(read(t, "node/package.json"), `": "./`, `": "./sdk/node/`)
	node = strings.ReplaceAll(node, `["./`, `["./sdk/node/`)
	node = regexp.MustCompile(`"files": \[[^]]*\]`).ReplaceAllString(node, `"files": ["sdk/node"]`)
	// The type would apply to all scripts in the repository.
	node = strings.Replace(node, "  \"type\": \"module\",\n", "", 1)
	php := strings.Replace(read(t, "php/composer.json"), `"src/"`, `"sdk/php/src/"`, 1)
	// Composer takes the version from git.
	php = regexp.MustCompile(` +"version": .*\n`).ReplaceAllString(php, "")

	for path, want := range map[string]string{"../package.json": node, "../composer.json": php} {
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if read(t, path) != want {
			t.Errorf("%s is out of date: run go generate ./sdk", path)
		}
	}
}

func TestLibrariesHaveTheVersionOfTheirRelease(t *testing.T) {
	versionIn := func(path string) string {
		return regexp.MustCompile(`(?i)version"?\s*[:=] "([^"]+)"`).FindStringSubmatch(read(t, path))[1]
	}
	version := versionIn("node/package.json")
	for _, path := range []string{"php/composer.json", "python/pyproject.toml", "python/goconsumer/_binary.py"} {
		if versionIn(path) != version {
			t.Errorf("%s has version %s, and node/package.json %s", path, versionIn(path), version)
		}
	}
	// A date may follow the version.
	releases := regexp.MustCompile(`(?m)^## (\S+)`).FindAllStringSubmatch(read(t, "../CHANGELOG.md"), -1)
	if latest := releases[0][1]; latest != "Unreleased" && latest != version {
		t.Errorf("the libraries of release %s have version %s", latest, version)
	}
	for _, earlier := range releases[1:] {
		if earlier[1] == version {
			t.Errorf("version %s is released: give the libraries the next one", version)
		}
	}
}
