package frameworks

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// newestNest has BullMQ 6, and the other versions have BullMQ 5.
const newestNest = "nest12"

// nestProject is a copy of testdata/bullmq/app. It finds the packages of one NestJS version in its parent directory.
type nestProject struct {
	t        *testing.T
	version  string
	dir      string
	packages string
}

func newNestProject(t *testing.T, version string) nestProject {
	t.Helper()
	p := newEmptyNestProject(t, version)
	testenv.Must(t, os.CopyFS(p.dir, os.DirFS("testdata/bullmq/app")))
	return p
}

func newEmptyNestProject(t *testing.T, version string) nestProject {
	t.Helper()
	_, err := exec.LookPath("npm")
	if err != nil {
		testserver.Missing(t, "sdk-tools", "npm is not installed: run scripts/brokers.sh sdk-tools")
	}
	testserver.Admit(t)
	p := nestProject{t: t, version: version, dir: filepath.Join(t.TempDir(), "project")}
	install := exec.CommandContext(t.Context(), "../../scripts/node-packages.sh", "integration/frameworks/testdata/bullmq/"+version)
	printed, err := install.Output()
	testenv.Must(p.t, err)
	p.packages = strings.TrimSpace(string(printed))
	testenv.Must(p.t, os.Symlink(p.packages, filepath.Join(p.dir, "../node_modules")))
	testenv.Must(p.t, os.Mkdir(p.dir, 0o700))
	return p
}

func (p nestProject) installLibrary() {
	p.t.Helper()
	library, err := filepath.Abs("../../sdk/node")
	testenv.Must(p.t, err)
	p.run(nil, "npm", "install", "--offline", "--no-audit", "--no-save", "--install-links", "--prefix=.", library)
}

// followPage applies the steps of docs/guide/nestjs.md, and changes nothing else.
func (p nestProject) followPage() {
	p.t.Helper()
	p.installLibrary()
	ours := `from "` + p.fromPage("Import from `(.*?)`") + `"`
	steps := strings.NewReplacer(`from "@nestjs/bullmq"`, ours, `from "bullmq"`, ours)
	sources, err := filepath.Glob(filepath.Join(p.dir, "src/*.ts"))
	testenv.Must(p.t, err)
	for _, path := range sources {
		source, err := os.ReadFile(path)
		testenv.Must(p.t, err)
		testenv.Must(p.t, os.WriteFile(path, []byte(steps.Replace(string(source))), 0o600))
	}
}

func (p nestProject) write(name, text string) {
	p.t.Helper()
	testenv.Must(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
}

// fromPage returns the group of a pattern's first match in docs/guide/nestjs.md.
func (p nestProject) fromPage(pattern string) string {
	p.t.Helper()
	return fromPage(p.t, "guide/nestjs.md", pattern)
}

// build uses the module setting of a new project of the version. That of NestJS 10 ignores a package's exports.
func (p nestProject) build() {
	p.t.Helper()
	modules := map[string]string{"nest10": "commonjs", "nest11": "nodenext", newestNest: "nodenext"}
	p.run(nil, filepath.Join(p.packages, ".bin/tsc"), "--module", modules[p.version])
}

func (p nestProject) run(env []string, program string, args ...string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir = p.dir
	cmd.Env = slices.Concat(os.Environ(), env)
	output, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", cmd, err, output)
	}
	return string(output)
}

// nestApp is one deployment of a project.
type nestApp struct {
	nestProject
	name string
	root string // It holds the releases, the link "current" and the application's notes.
	lab  *e2e.Lab
	env  []string

	web     *e2e.Program
	webAddr string
	webPIDs []string
	host    *e2e.Program // It is nil unless the project has a worker entry.
}

// deployAs makes the built project the first release of an application.
func (p nestProject) deployAs(name string, env ...string) *nestApp {
	p.t.Helper()
	app := &nestApp{nestProject: p, name: name, root: p.t.TempDir(), lab: e2e.NewBareLab(p.t, nil)}
	testenv.Must(p.t, os.Symlink(p.packages, filepath.Join(app.root, "node_modules")))
	app.lab.Dir = filepath.Join(app.root, "current")
	app.release(firstRelease)
	binary, err := e2e.Stock()
	testenv.Must(p.t, err)
	path := filepath.Dir(binary) + ":" + os.Getenv("PATH")
	app.env = append([]string{"PATH=" + path, "PWD=" + app.lab.Dir, "APP_NAME=" + name, "NOTES=" + app.root}, env...)
	return app
}

// release copies the project and points the link at the copy.
func (a *nestApp) release(name string) {
	a.t.Helper()
	dir := filepath.Join(a.root, name)
	a.run(nil, "cp", "-a", a.dir, dir)
	if name != firstRelease {
		handler := filepath.Join(dir, "dist/orders.processor.js")
		source, err := os.ReadFile(handler)
		testenv.Must(a.t, err)
		testenv.Must(a.t, os.WriteFile(handler, []byte(strings.ReplaceAll(string(source), firstRelease, name)), 0o600))
	}
	testenv.Must(a.t, os.Symlink(name, a.lab.Dir+".new"))
	testenv.Must(a.t, os.Rename(a.lab.Dir+".new", a.lab.Dir))
}

// startWeb starts a web server, which gets the requests from then on. It calls meanwhile until that server is up.
func (a *nestApp) startWeb(meanwhile func()) {
	a.t.Helper()
	addr := e2e.FreeAddress(a.t)
	web := a.lab.StartShell(append(slices.Clone(a.env), "PORT="+port(addr)), "exec node dist/main.js")
	e2e.Eventually(a.t, Patience, "the web server answers", func() bool {
		meanwhile()
		status, _ := e2e.Get(addr, "/up")
		return status == http.StatusOK
	})
	a.web = web
	a.webAddr = addr
	a.webPIDs = append(a.webPIDs, fmt.Sprint(web.Cmd.Process.Pid))
}

// startHost runs the command of the page.
func (a *nestApp) startHost() {
	a.t.Helper()
	a.host = a.lab.StartShell(a.env, "exec "+a.fromPage("```sh\n(consumer run.*?)\n```"))
}

// consumer runs another command of the binary with the application's config.
func (a *nestApp) consumer(args string) string {
	a.t.Helper()
	program := "node_modules/.bin/consumer-nestjs"
	if a.host != nil {
		program = "consumer " + a.fromPage("(--app-config='.*?')")
	}
	command := a.lab.StartShell(a.env, "exec "+program+" "+args)
	code := command.Wait(Patience)
	if code != 0 {
		a.t.Fatalf("consumer %s: exit code %d\n%s", args, code, command.Stderr.String())
	}
	return command.Stdout.String()
}

// signal reaches only the program itself, and not the workers in its process group.
func (a *nestApp) signal(program *e2e.Program, signal syscall.Signal) {
	a.t.Helper()
	testenv.Must(a.t, program.Cmd.Process.Signal(signal))
}

func (a *nestApp) post(path string) string {
	a.t.Helper()
	response, err := webClient.Post("http://"+a.webAddr+path, "application/json", nil)
	testenv.Must(a.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testenv.Must(a.t, err)
	if response.StatusCode/100 != 2 {
		a.t.Fatalf("POST %s: %s: %s\n%s", path, response.Status, body, a.web.Stderr.Tail())
	}
	return string(body)
}

// notes returns the lines that the application has written about a topic.
func (a *nestApp) notes(topic string) []string {
	// The file is missing until its first line.
	text, _ := os.ReadFile(filepath.Join(a.root, topic))
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

func (a *nestApp) awaitNotes(topic string, count int) {
	a.t.Helper()
	what := fmt.Sprintf("%s has %d notes on %s", a.name, count, topic)
	e2e.Eventually(a.t, Patience, what, func() bool { return len(a.notes(topic)) >= count })
}

func (a *nestApp) finishVideo(name string) {
	a.t.Helper()
	testenv.Must(a.t, os.WriteFile(filepath.Join(a.root, "finish"), []byte(name+"\n"), 0o600))
}
