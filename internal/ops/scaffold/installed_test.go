package scaffold

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func touch(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnInstalledLibraryIsNotCopied(t *testing.T) {
	php, python, node := &Languages()[0], &Languages()[1], &Languages()[2]
	const wheel = "env/lib/python3.11/site-packages/goconsumer"
	for _, test := range []struct {
		language                    *Language
		installed, dir, loads, step string
	}{
		{php, "vendor/goconsumer/consumer", ".", "__DIR__ . '/vendor/autoload.php'", "app\n  php publish.php"},
		{php, "vendor/goconsumer/consumer", "jobs", "__DIR__ . '/../vendor/autoload.php'", "jobs\n  php publish.php"},
		{node, "node_modules/goconsumer", ".", `from "goconsumer"`, `PATH="$PWD/node_modules/.bin:$PATH"`},
		{node, "node_modules/goconsumer", "a/b", `from "goconsumer"`, `PATH="$PWD/../../node_modules/.bin:$PATH"`},
		{python, wheel + " env/pyvenv.cfg env/bin/activate", ".", "from goconsumer import", "env/bin/activate\n  python3 publish.py"},
		{python, wheel, ".", "from goconsumer import", "app\n  python3 publish.py"},
	} {
		root := filepath.Join(t.TempDir(), "app")
		touch(t, root, strings.Fields(test.installed)...)
		dir := filepath.Join(root, test.dir)
		opts := Options{Language: test.language, VirtualEnv: filepath.Join(root, "env")}
		result, err := Write(dir, opts)
		if err != nil || slices.Contains(result.Created, "goconsumer/") {
			t.Fatalf("with %s: created %v, %v", test.installed, result.Created, err)
		}
		for _, name := range []string{"worker", "publish"} {
			script, _ := os.ReadFile(filepath.Join(dir, name+test.language.Extension))
			if !strings.Contains(string(script), test.loads) {
				t.Errorf("want %s in:\n%s", test.loads, script)
			}
		}
		if steps := NextSteps("consumer", dir, opts, result); !strings.Contains(steps, test.step) {
			t.Errorf("want %q in:\n%s", test.step, steps)
		}
	}
}

func TestADeletedCopyReturnsForTheWorkerThatLoadsIt(t *testing.T) {
	for _, language := range Languages() {
		dir := t.TempDir()
		for range 2 {
			result, err := Write(dir, Options{Language: &language})
			if err != nil || !slices.Contains(result.Created, "goconsumer/") {
				t.Fatalf("%s: created %v, %v", language.Name, result.Created, err)
			}
			if err := os.RemoveAll(filepath.Join(dir, "goconsumer")); err != nil {
				t.Fatal(err)
			}
			touch(t, dir, "node_modules/goconsumer", "vendor/goconsumer/consumer")
		}
	}
}
