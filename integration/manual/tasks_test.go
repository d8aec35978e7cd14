package manual_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/sample"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// commandsOf returns the lines of a shell sample of the guide, without their comments.
func commandsOf(t *testing.T, page string, block int) (commands []string) {
	for line := range strings.Lines(samples(t, "docs/guide/"+page, "sh")[block]) {
		command, _, _ := strings.Cut(line, " #")
		commands = append(commands, strings.TrimSpace(command))
	}
	return commands
}

// createFrom follows the two commands with which a page creates a project and enters it.
func createFrom(t *testing.T, commands []string) *project {
	flags, isInit := strings.CutPrefix(strings.TrimSuffix(commands[0], " ../shop"), "go run ./cmd/consumer init ")
	if !isInit || commands[1] != "cd ../shop" {
		t.Fatalf("the page starts with %q", commands[:2])
	}
	return initProject(t, flags)
}

// addSample merges a YAML sample of the guide into the project's config.
func (p *project) addSample(page string, block int) {
	file, err := os.ReadFile(p.ConfigFile)
	if err != nil {
		p.T.Fatal(err)
	}
	p.WriteFile("consumer.yaml", sample.Merge(p.T, string(file), samples(p.T, "docs/guide/"+page, "yaml")[block]))
}

// ordersProject returns a project on Redis with the process orders, whose handler is a shell script.
func ordersProject(t *testing.T, script string) *project {
	p := initProject(t)
	p.compose("redis")
	p.addSample("command-line.md", 0)
	file, err := os.ReadFile(p.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	p.WriteFile("consumer.yaml", sample.Merge(t, string(file), `handlers: {order.close: {exec: {command: [sh, handler.sh]}}}`))
	p.WriteFile("handler.sh", script)
	return p
}

// awaitOutput repeats a command until its output has a text.
func (p *project) awaitOutput(command, text string) {
	p.T.Helper()
	e2e.Eventually(p.T, patience, command+" prints "+text, func() bool { return strings.Contains(p.command(command), text) })
}

func TestTheCommandLinePageRunsFailsAndReplaysAJob(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const page = "command-line.md"
	setUp := commandsOf(t, page, 0)
	p := createFrom(t, setUp)
	p.follow(setUp[2:]...)
	p.follow(commandsOf(t, page, 1)...)
	p.follow(commandsOf(t, page, 2)...)
	p.awaitJobs("completed", 1)

	failure := commandsOf(t, page, 3)
	p.follow(failure[0])
	p.awaitOutput(failure[1], "the order has no id")
	p.follow(failure[2])
	e2e.Eventually(t, patience, "the job has died again", func() bool { return strings.Count(p.host.Stderr.String(), "job.dead") == 2 })
}

func TestAJobIsPublishedInATransactionAsThePageSays(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const page = "transactions.md"
	setUp := commandsOf(t, page, 0)
	p := createFrom(t, setUp)
	db := emptyDatabase(t)
	p.env = append(p.env, "POSTGRES_URL="+db.URLWith("search_path=jobs"), "DATABASE_URL="+db.URL)
	p.follow(setUp[3:]...) // This server replaces that of docker compose.
	os.Mkdir(filepath.Join(p.Dir, "checkout"), 0o700)
	p.WriteFile("checkout/main.go", samples(t, "docs/guide/"+page, "go")[0])

	listing := p.follow(commandsOf(t, page, 1)...)

	if job := p.awaitJobs("completed", 1)[0]; !strings.Contains(listing, job.ID) {
		t.Errorf("the page's last command does not list job %s:\n%s", job.ID, listing)
	}
}

func TestTheEmbeddedWorkerOfTheGuideRunsItsJob(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	lab := e2e.NewBareLab(t, nil)
	source := strings.Replace(samples(t, "docs/guide/embedding.md", "go")[0], "redis://localhost:6379", testredis.Start(t).URL(), 1)
	e2e.AwaitLog(t, patience, lab.Start(buildProgram(t, newProject(lab), "worker", source), nil), "closing order 7")
}

func TestEachTenantIsLimitedAsThePageSays(t *testing.T) {
	t.Parallel()
	const page = "limits.md"
	p := ordersProject(t, `until [ -e released ]; do sleep 0.1; done`)
	p.addSample(page, 0)
	p.startHost("consumer run --all")
	publish := commandsOf(t, page, 0)[0]

	p.follow(publish, publish, publish, strings.Replace(publish, "acme", "t42", 1))

	set, list := commandsOf(t, page, 1)[0], commandsOf(t, page, 1)[1]
	await := func(acme string) {
		e2e.Eventually(t, patience, "one job of t42 runs, beside "+acme, func() bool {
			table := strings.Join(strings.Fields(p.follow(list)), " ")
			return strings.Contains(table, acme) && strings.Contains(table, "t42 1 2 0 0")
		})
	}
	await("acme 2 2 1 0")
	p.follow(set)
	await("acme 3 10 0 0")
	p.WriteFile("released", "")
	p.awaitJobs("completed", 4)
}

func TestTheJobsOfAKeyRunInOrderAsThePageSays(t *testing.T) {
	t.Parallel()
	const page = "ordering.md"
	p := ordersProject(t, `[ -e fixed ] || exit 75`)
	p.addSample(page, 0)
	p.startHost("consumer run --all")
	publish := commandsOf(t, page, 0)[0]

	first := strings.TrimSpace(p.command(publish))
	p.follow(publish)

	p.awaitJobs("retrying", 1)
	p.awaitJobs("ready", 1)
	p.follow(strings.Replace(commandsOf(t, page, 1)[1], "ID", first, 1))
	p.awaitJobs("discarded", 1)
	p.WriteFile("fixed", "")
	p.awaitJobs("completed", 1)
}

func TestAFailedJobIsFoundAndReplayedAsThePageSays(t *testing.T) {
	t.Parallel()
	const page = "failed-jobs.md"
	p := ordersProject(t, `[ -e fixed ] || { echo "the gateway refuses" >&2; exit 65; }`)
	p.startHost("consumer run --all")
	id := strings.TrimSpace(p.command(`consumer publish --process=orders --type=order.close --payload='{"id":7}'`))
	p.command(`consumer publish --process=orders --type=order.close --payload='{"id":8}'`)
	var report struct {
		Groups []struct {
			ID   string
			Dead int
		}
	}
	e2e.Eventually(t, patience, "both jobs are one group", func() bool {
		err := json.Unmarshal([]byte(p.command(commandsOf(t, page, 0)[0]+" -o json")), &report)
		return err == nil && len(report.Groups) == 1 && report.Groups[0].Dead == 2
	})
	p.awaitJobs("dead", 2)
	actual := strings.NewReplacer("JOB_ID", id, "b70d52e19ac8", report.Groups[0].ID)

	for _, command := range append(commandsOf(t, page, 1), commandsOf(t, page, 2)...) {
		if output := p.command(actual.Replace(command)); !strings.Contains(output, id) {
			t.Errorf("%s does not show the job:\n%s", command, output)
		}
	}
	p.WriteFile("fixed", "")
	for _, command := range commandsOf(t, page, 3) {
		p.command(actual.Replace(command))
	}
	p.awaitJobs("completed", 2)
}

func TestAProjectIsDeployedAsThePageSays(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const page = "deploying.md"
	p := initProject(t, "--transport=postgres")
	p.compose("postgres")
	p.addSample(page, 0)
	p.env = append(p.env, "ADMIN_TOKEN=a-long-random-secret")

	p.follow(commandsOf(t, page, 1)...)
	p.follow(commandsOf(t, page, 0)...)

	checks := commandsOf(t, page, 2)
	p.awaitOutput(checks[0], "job-postgres")
	p.follow(checks[1])
	if code, _ := e2e.Get(p.address, "/api/v1/jobs"); code != http.StatusUnauthorized {
		t.Errorf("with the token that a host would make, the API answers %d", code)
	}
}
