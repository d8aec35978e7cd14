package frameworks

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// pythonApp is a stock Python project in a directory of releases. Its tasks write lines that start with
// the application's name and release to a ledger. Its drive.py has these commands:
//
//	load FILE      publish orders until FILE exists, and print their number
//	long SECONDS   publish a long task
//	observe        print as JSON what becomes of various tasks
type pythonApp struct {
	t      *testing.T
	name   string
	root   string
	ledger string
	env    []string
	lab    *e2e.Lab
}

// newPythonApp copies the sources. In its commands, python and consumer are the programs under test.
func newPythonApp(t *testing.T, name, sources string, python django, env ...string) *pythonApp {
	t.Helper()
	interpreter, err := exec.LookPath(python.python)
	if err != nil {
		testserver.Missing(t, python.dependency, python.python+` is missing: run eval "$(scripts/brokers.sh env full)"`)
	}
	a := &pythonApp{t: t, name: name, root: t.TempDir(), lab: e2e.NewBareLab(t, nil)}
	a.ledger = filepath.Join(a.root, "ledger")
	a.lab.Dir = filepath.Join(a.root, "current")
	host, err := e2e.Stock()
	testenv.Must(a.t, err)
	programs := t.TempDir()
	testenv.Must(a.t, os.Symlink(interpreter, filepath.Join(programs, "python")))
	testenv.Must(a.t, os.Symlink(host, filepath.Join(programs, "consumer")))
	testenv.Must(a.t, os.CopyFS(filepath.Join(a.root, firstRelease), os.DirFS(sources)))
	testenv.Must(a.t, os.Symlink(firstRelease, a.lab.Dir))
	testenv.Must(a.t, os.WriteFile(a.ledger, nil, 0o600))
	own := []string{"PATH=" + programs + ":" + os.Getenv("PATH"), "PWD=" + a.lab.Dir, "APP=" + name, "LEDGER=" + a.ledger}
	a.env = slices.Concat(os.Environ(), own, env)
	return a
}

// installLibrary installs into the release, like a virtual environment that each release has.
func (a *pythonApp) installLibrary() {
	a.t.Helper()
	files, err := installedLibrary()
	testenv.Must(a.t, err)
	testenv.Must(a.t, os.CopyFS(a.lab.Dir, files))
}

// installedLibrary has the files that pip installs. Building the package takes seconds, so tests share them.
var installedLibrary = sync.OnceValues(func() (fs.FS, error) {
	dir, err := os.MkdirTemp("", "goconsumer-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	pip := exec.Command(backport.python, "-m", "pip", "install", "--disable-pip-version-check", "--no-compile", "--target="+dir, "../../sdk/python")
	output, err := pip.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", pip, err, output)
	}
	files := fstest.MapFS{}
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = &fstest.MapFile{Data: data}
		return err
	})
	return files, err
})

func (a *pythonApp) start(line string) *e2e.Program { return a.lab.StartShell(a.env, "exec "+line) }

// run returns the standard output of a command, which must succeed.
func (a *pythonApp) run(line string) string {
	a.t.Helper()
	return a.finish(a.start(line))
}

func (a *pythonApp) finish(p *e2e.Program) string {
	a.t.Helper()
	code := p.Wait(4 * Patience)
	if code != 0 {
		a.t.Fatalf("%s: exit code %d\n%s%s", p.Cmd, code, p.Stdout.Tail(), p.Stderr.Tail())
	}
	return strings.TrimSpace(p.Stdout.String())
}

// wantRefusal expects a command to fail with an error that matches a pattern.
func wantRefusal(a *pythonApp, line, pattern string) {
	a.t.Helper()
	p := a.start(line)
	code := p.Wait(Patience)
	if code != 1 || !regexp.MustCompile(pattern).MatchString(p.Stderr.String()) {
		a.t.Errorf("%s: exit code %d: %s", line, code, p.Stderr.Tail())
	}
}

// add appends to a file of the current release.
func (a *pythonApp) add(file, text string) {
	a.t.Helper()
	f, err := os.OpenFile(filepath.Join(a.lab.Dir, file), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	testenv.Must(a.t, err)
	_, err = f.WriteString("\n" + text + "\n")
	testenv.Must(a.t, err)
	testenv.Must(a.t, f.Close())
}

// noted returns the lines of the ledger that contain a text.
func (a *pythonApp) noted(text string) []string {
	a.t.Helper()
	ledger, err := os.ReadFile(a.ledger)
	testenv.Must(a.t, err)
	return slices.DeleteFunc(strings.Split(string(ledger), "\n"), func(line string) bool { return !strings.Contains(line, text) })
}

func (a *pythonApp) awaitNotes(text string, n int) {
	a.t.Helper()
	e2e.Eventually(a.t, 2*Patience, "the ledger has enough of: "+text, func() bool { return len(a.noted(text)) >= n })
}

// switchRelease points the link at a copy of the first release with changed tasks.
func (a *pythonApp) switchRelease() {
	a.t.Helper()
	second := filepath.Join(a.root, secondRelease)
	testenv.Must(a.t, os.CopyFS(second, os.DirFS(filepath.Join(a.root, firstRelease))))
	testenv.Must(a.t, os.Symlink(secondRelease, a.lab.Dir+".new"))
	testenv.Must(a.t, os.Rename(a.lab.Dir+".new", a.lab.Dir))
	a.add("shop/tasks.py", `RELEASE = "`+secondRelease+`"`)
}
