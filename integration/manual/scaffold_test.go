package manual_test

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

// initLab runs init with the flags in the lab's directory.
func initLab(t *testing.T, flags ...string) *e2e.Lab {
	lab := e2e.NewBareLab(t, nil)
	lab.Dir = filepath.Dir(lab.ConfigFile)
	mustRun(lab, e2e.Stock, append([]string{"init"}, flags...)...)
	return lab
}

func startEmbedded(lab *e2e.Lab, env ...string) *e2e.Program {
	host := lab.Start(e2e.Stock, append(env, "CONSUMER_LISTEN=127.0.0.1:0"), "run", "--all", "--embedded")
	e2e.AwaitReadiness(lab.T, host.AdminAddr(), http.StatusOK, patience)
	return host
}

func TestTheManualsWorkflowRunsInThePythonProject(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	blocks := samples(t, "docs/reference/libraries.md", "python")
	sample := blocks[slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, "submit_workflow") })]
	submission, handlers, _ := strings.Cut(sample, "@worker")
	lab := initLab(t, "--python")
	worker := "from goconsumer import *\nworker = Worker()\nworker.handle('*')(lambda job: job.type)\n@worker" + handlers + "worker.run()\n"
	err := os.WriteFile(filepath.Join(lab.Dir, "worker.py"), []byte(worker), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	script := "import sys\nfrom goconsumer import Client\nclient = Client(sys.argv[1])\n" + submission +
		"print(len(next(client.workflow_steps(id, name='join'))['result']))"
	cmd := exec.CommandContext(t.Context(), "python3", "-c", script, "http://"+startEmbedded(lab).AdminAddr())
	cmd.Dir = lab.Dir
	output, err := cmd.CombinedOutput()
	if err != nil || string(output) != "20\n" {
		t.Errorf("want the results of 20 parts: %v: %s", err, output)
	}
}

func TestTheManualsWorkflowRunsWithTheDefaultConfig(t *testing.T) {
	t.Parallel()
	lab := initLab(t)
	host := startEmbedded(lab)
	file := filepath.Join(lab.Dir, "video.yaml")
	err := os.WriteFile(file, []byte(samples(t, "docs/guide/workflows.md", "yaml")[0]), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	submit := lab.Start(e2e.Stock, []string{"REDIS_URL=" + embeddedURLs(host)["redis"]}, "workflows", "submit", file, "--wait")
	if submit.Wait(patience) != 0 {
		t.Error(submit.Stdout.String(), submit.Stderr.String())
	}
}

// embeddedURLs returns the URLs of a host's embedded brokers, by transport.
func embeddedURLs(host *e2e.Program) map[string]string {
	urls := map[string]string{}
	for line := range strings.Lines(host.Stderr.String()) {
		var entry struct{ Msg, Transport, URL string }
		_ = json.Unmarshal([]byte(line), &entry) // the last line may be incomplete
		if entry.Msg == "embedded.listening" {
			urls[entry.Transport] = entry.URL
		}
	}
	return urls
}

func TestPublishBesideAnEmbeddedHostWarnsAndGivesItsURL(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisLab(t, `
transports:
  redis: {url: "${OTHER:-REDIS}"}
processes:
  jobs: {transport: redis, queue: jobs, log_success: true}
handlers:
  "*": {log: {}}
admin: {listen: "127.0.0.1:0"}
`)
	temporary := "TMPDIR=" + t.TempDir()
	publish := func(env ...string) (stderr string) {
		command := lab.Start(e2e.Stock, append(env, temporary), "publish", "--process=jobs", "--type=t")
		if command.Wait(patience) != 0 {
			t.Fatal(command.Stderr.String())
		}
		return command.Stderr.String()
	}
	host := startEmbedded(lab, temporary)
	url := embeddedURLs(host)["redis"]
	warning := publish()
	if !strings.Contains(warning, "--embedded") || !strings.Contains(warning, url) {
		t.Errorf("want a warning with %s, got %q", url, warning)
	}

	unexpected := publish("OTHER=" + url)
	e2e.AwaitLog(t, patience, host, "job.done")
	host.Kill() // leaves its note behind
	unexpected += publish()
	if unexpected != "" {
		t.Errorf("a publish that bypasses no host has printed %s", unexpected)
	}
}

func TestTheApprovalOfTheGuideRunsInANewProject(t *testing.T) {
	t.Parallel()
	lab := initLab(t)
	env := []string{"REDIS_URL=" + embeddedURLs(startEmbedded(lab))["redis"]}
	err := os.WriteFile(filepath.Join(lab.Dir, "order.yaml"), []byte(samples(t, "docs/guide/approvals.md", "yaml")[0]), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"submit order.yaml", `signal order-7 approve --result={"discount":5}`, "submit order.yaml --wait"} {
		command := lab.Start(e2e.Stock, env, strings.Fields("workflows "+line)...)
		if command.Wait(patience) != 0 {
			t.Fatal(line, command.Stdout.String(), command.Stderr.String())
		}
	}
}
