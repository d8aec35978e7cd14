package workers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/ops/scaffold"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

func eachLanguage(t *testing.T, test func(*testing.T, scaffold.Language)) {
	testenv.Full(t)
	t.Parallel()
	for _, language := range scaffold.Languages() {
		t.Run(language.Name, func(t *testing.T) {
			t.Parallel()
			needProgram(t, language.Program)
			test(t, language)
		})
	}
}

// TestLibraries runs one suite on each library. The programs in testdata/LANGUAGE connect them.
func TestLibraries(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		dir := install(t, language)
		worker := fmt.Sprintf("%s worker%s", language.Program, language.Extension)
		app := startApp(t, language, dir, worker)
		t.Run("Worker", app.testWorker)
		t.Run("ApplicationReadsAnEmptyStdin", func(t *testing.T) {
			contains(t, string(app.run(t, "stdin", `{}`).Result), `""`)
		})
		t.Run("Client", app.testClient)
		t.Run("WrapperReplacesThePipes", startApp(t, language, dir, worker+" 3</dev/null 4>/dev/null").testWorker)
		t.Run("WrapperClosesThePipes", startApp(t, language, dir, worker+" 3<&- 4>&-").testNoise)
		if language.Name == "python" {
			t.Run("OnTheApplicationsEventLoop", startApp(t, language, dir, worker+" --event-loop").testWorker)
		}
	})
}

// install creates a project outside the checkout, and installs the library with the
// language's package manager from a copy that it then deletes.
func install(t *testing.T, language scaffold.Language) (dir string) {
	testserver.Admit(t)
	dir, source := t.TempDir(), t.TempDir()
	testenv.Must(t, os.CopyFS(dir, os.DirFS("testdata/"+language.Name)))
	testenv.Must(t, os.CopyFS(source, os.DirFS("../../sdk/"+language.Name)))
	switch language.Name {
	case "php":
		writeFile(t, filepath.Join(dir, "composer.json"), fmt.Sprintf(
			`{"repositories":[{"packagist.org":false},{"type":"path","url":%q,"options":{"symlink":false}}]}`, source))
		execute(t, dir, "", "composer", "require", "--no-interaction", "--no-audit", "goconsumer/consumer:@RC")
	case "python":
		execute(t, dir, "", "pip3", "install", "--disable-pip-version-check", "--target=.", source)
	case "node":
		execute(t, dir, "", "npm", "install", "--offline", "--no-audit", "--install-links", "--prefix=.", source)
	}
	testenv.Must(t, os.RemoveAll(source))
	return dir
}

// execute runs a program in dir and returns its output.
func execute(t *testing.T, dir, stdin, program string, args ...string) string {
	t.Helper()
	needProgram(t, program)
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

const token = "hush-hush"

// app is a host that runs one worker of an installed project.
type app struct {
	language scaffold.Language
	lab      *e2e.Lab
	host     *e2e.Program
	url      string
	token    string
}

func startApp(t *testing.T, language scaffold.Language, dir, worker string) *app {
	lab := e2e.NewRedisLab(t, config("priority: levels, circuit_breaker: {by: meta.service, failures: 1000}, retry: {max_attempts: 2, base_delay: 1ms}",
		fmt.Sprintf(`{worker: {command: [sh, -c, "exec %s"], count: 1}}`, worker))+"tracking: {transport: redis}\nstate: {transport: redis}\n")
	lab.Edit("admin: {", "admin: {token: "+token+", ")
	lab.Dir = dir
	host := lab.Start(e2e.Stock, nil, "run", "--all")
	e2e.AwaitReadiness(t, host.AdminAddr(), http.StatusOK, patience)
	return &app{language, lab, host, "http://" + host.AdminAddr(), token}
}

// rest calls the API without a library.
func (a *app) rest(t *testing.T, method, path, body string, reply any) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, a.url+"/api/v1"+path, strings.NewReader(body))
	testenv.Must(t, err)
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	testenv.Must(t, err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode >= 300 || (reply != nil && json.Unmarshal(text, reply) != nil) {
		t.Fatalf("%s %s: %s %s", method, path, response.Status, text)
	}
}

func contains(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("want %s in %.2000s", want, got)
		}
	}
}

func TestInitWritesAProjectThatRunsWithoutARegistry(t *testing.T) {
	eachLanguage(t, func(t *testing.T, language scaffold.Language) {
		lab := e2e.NewBareLab(t, nil)
		lab.Dir = filepath.Dir(lab.ConfigFile)
		if code, _, stderr := lab.Run(e2e.Stock, "init", "--go", "--"+language.Name); code != 2 {
			t.Errorf("two languages: exit %d: %s", code, stderr)
		}
		_, steps, _ := lab.Run(e2e.Stock, "init", "--"+language.Name)
		script := "publish" + language.Extension
		contains(t, steps, "run --all --embedded", language.Program+" "+script)
		host := lab.Start(e2e.Stock, []string{"CONSUMER_LISTEN=127.0.0.1:0"}, "run", "--all", "--embedded")
		contains(t, execute(t, lab.Dir, "", "env", "CONSUMER_URL=http://"+host.AdminAddr(), language.Program, script), "closed order 7")

		api := &app{url: "http://" + host.AdminAddr(), token: e2e.MadeToken()}
		var workflow struct{ State string }
		const step = `"type":"order.close","payload":{"id":7}`
		api.rest(t, "POST", "/workflows", `{"id":"w","steps":{"a":{`+step+`},"b":{`+step+`,"needs":["a"]}}}`, &workflow)
		e2e.Eventually(t, patience, "the workflow has succeeded", func() bool {
			api.rest(t, "GET", "/workflows/w/wait", "", &workflow)
			return workflow.State == "succeeded"
		})
		host.Stop(patience)
	})
}
