// Package node tests the packaged Node library with a real host and with the usual tools of its
// ecosystem. The suite that all libraries share is in integration/workers.
package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const patience = time.Minute

var packages = sync.OnceValues(func() ([]byte, error) {
	install := exec.Command("../../scripts/node-packages.sh", "integration/node/testdata")
	install.Stderr = os.Stderr
	return install.Output()
})

// project is a copy of testdata/project with the library installed.
type project struct {
	t   *testing.T
	dir string
	bin string // has the programs of testdata/package.json
}

func newProject(t *testing.T) project {
	t.Helper()
	testenv.Full(t)
	t.Parallel()
	if _, err := exec.LookPath("npm"); err != nil {
		testserver.Missing(t, "sdk-tools", "npm is not installed: run scripts/brokers.sh sdk-tools")
	}
	testserver.Admit(t)
	printed, err := packages()
	testenv.Must(t, err)
	modules, root := strings.TrimSpace(string(printed)), t.TempDir()
	testenv.Must(t, os.Symlink(modules, filepath.Join(root, "node_modules"))) // Node also looks in parent directories
	p := project{t: t, dir: filepath.Join(root, "project"), bin: filepath.Join(modules, ".bin")}
	testenv.Must(t, os.CopyFS(p.dir, os.DirFS("testdata/project")))
	library, err := filepath.Abs("../../sdk/node")
	testenv.Must(t, err)
	p.run("npm", "install", "--offline", "--no-audit", "--no-save", "--install-links", "--prefix=.", library)
	return p
}

// run returns the output of a program, which must succeed.
func (p project) run(program string, args ...string) string {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), program, args...)
	cmd.Dir = p.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

const config = `
transports:
  redis: {url: "REDIS"}
processes:
  play: {transport: redis, queue: play, priority: levels, log_success: true, retry: {max_attempts: 2, base_delay: 1ms}}
handlers:
  "*": {worker: {count: 1, %s}}
tracking: {transport: redis}
state: {transport: redis}
admin: {listen: "127.0.0.1:0"}
`

// host runs one worker of a project.
type host struct {
	project
	*e2e.Program
	lab *e2e.Lab
}

func (p project) start(worker string, env ...string) host {
	p.t.Helper()
	lab := e2e.NewRedisLab(p.t, fmt.Sprintf(config, worker))
	lab.Dir = p.dir
	h := host{project: p, lab: lab, Program: lab.Start(e2e.Stock, env, "run", "--all")}
	e2e.AwaitReadiness(p.t, h.AdminAddr(), http.StatusOK, patience)
	return h
}

// post calls the REST API.
func (h host) post(path, body string) {
	h.t.Helper()
	response, err := e2e.SignedIn.Post("http://"+h.AdminAddr()+"/api/v1"+path, "application/json", strings.NewReader(body))
	testenv.Must(h.t, err)
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		h.t.Fatalf("POST %s %s: %s", path, body, response.Status)
	}
}

// publish publishes a job. members are further members of its JSON object.
func (h host) publish(id, jobType string, members ...string) {
	h.t.Helper()
	h.post("/jobs", "{"+strings.Join(append(members, fmt.Sprintf(`"id":%q,"type":%q`, id, jobType)), ",")+"}")
}

// record is a line of the host's log.
type record struct {
	Level, Msg, JobID, Line, Error, Reason string
	Attempt, PID                           int
}

// records returns the log lines with the message, and with the job's id unless that is "".
func (h host) records(message, jobID string) (found []record) {
	for line := range strings.Lines(h.Stderr.String()) {
		var r record
		if json.Unmarshal([]byte(line), &r) == nil && r.Msg == message && (jobID == "" || r.JobID == jobID) {
			found = append(found, r)
		}
	}
	return found
}

// await waits for n such lines and returns the last of them.
func (h host) await(n int, message, jobID string) record {
	h.t.Helper()
	e2e.Eventually(h.t, patience, fmt.Sprintf("%d lines %s %s", n, message, jobID), func() bool { return len(h.records(message, jobID)) >= n })
	return h.records(message, jobID)[n-1]
}

// expectNo fails the test if any of the messages was logged.
func (h host) expectNo(messages ...string) {
	h.t.Helper()
	for _, message := range messages {
		if found := h.records(message, ""); len(found) > 0 {
			h.t.Errorf("unexpected %+v", found[0])
		}
	}
}

// touch creates a file that a handler waits for.
func (p project) touch(name string) {
	p.t.Helper()
	testenv.Must(p.t, os.WriteFile(filepath.Join(p.dir, name), nil, 0o600))
}

func contains(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("want %s in %.3000s", want, got)
		}
	}
}
