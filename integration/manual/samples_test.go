package manual_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/sample"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

const patience = 30 * time.Second

// samples returns the code blocks of a page in one language, without the indent that they have in a list.
func samples(t *testing.T, page, language string) []string {
	var blocks []string
	for _, block := range sample.Blocks(read(t, page), language) {
		blocks = append(blocks, block.Text)
	}
	return blocks
}

func mustRun(lab *e2e.Lab, binary e2e.Binary, args ...string) {
	lab.T.Helper()
	if code, _, stderr := lab.Run(binary, args...); code != 0 {
		lab.T.Fatalf("%v: exit %d: %s", args, code, stderr)
	}
}

// compiling lets one test fill the build cache for the others.
var compiling sync.Mutex

func goCommand(t *testing.T, dir string, args ...string) {
	t.Helper()
	compiling.Lock()
	defer compiling.Unlock()
	if out, err := exec.Command("go", append([]string{"-C", dir}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("go %v: %v\n%s", args, err, out)
	}
}

// newProject runs init --go in an empty directory.
func newProject(lab *e2e.Lab) string {
	dir := lab.T.TempDir()
	mustRun(lab, e2e.Stock, "init", "--go", dir)
	return dir
}

// buildProgram compiles source as a further package of a project.
func buildProgram(t *testing.T, project, name, source string) e2e.Binary {
	dir := filepath.Join(project, name)
	os.Mkdir(dir, 0o700)
	os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o600)
	goCommand(t, dir, "list", "-deps") // the project's own go.mod and go.sum must suffice
	// With -trimpath, Go would compile this module again as a dependency, but not as part of a workspace.
	checkout, err := e2e.Root()
	testenv.Must(t, err)
	goCommand(t, dir, "work", "init", project, checkout)
	goCommand(t, dir, "build", "-ldflags=-w", "-o", name)
	return func() (string, error) { return filepath.Join(dir, name), nil }
}

func TestInitWritesAProjectThatPassesItsTest(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	goCommand(t, newProject(e2e.NewBareLab(t, nil)), "test", "-vet=off", "-run=TestCloseOrder")
}

func TestTheInitProgramMigratesADatabase(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	project := newProject(e2e.NewBareLab(t, nil))
	goCommand(t, project, "build", "-ldflags=-w", "-o", "shop")
	testsql.Each(t, func(t *testing.T, server *testsql.Server) {
		lab, db := e2e.NewBareLab(t, nil), server.Empty(t)
		lab.Configure(read(t, "consumer.yaml") + fmt.Sprintf("databases: {main: {url: %q}}\n", db.URL))
		mustRun(lab, func() (string, error) { return filepath.Join(project, "shop"), nil }, "db", "migrate")
		if !db.IsEmpty("consumer_outbox") {
			t.Error("the outbox table is missing or has rows")
		}
	})
}

func TestTheHandlersPagePassesTheTestOfTheTestingPage(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	const imports = `package main; import ("testing"; "github.com/goconsumer/consumer/consumertest");`
	project := newProject(e2e.NewBareLab(t, nil))
	os.Remove(filepath.Join(project, "handler.go"))
	os.WriteFile(filepath.Join(project, "main.go"), []byte(samples(t, "docs/guide/handlers.md", "go")[0]), 0o600)
	os.WriteFile(filepath.Join(project, "handler_test.go"), []byte(imports+samples(t, "docs/guide/testing.md", "go")[0]), 0o600)
	goCommand(t, project, "test", "-vet=off")
}

// sampleImports are left out by the README.
const sampleImports = `package main
import ("context"; "log"; "os"; "os/signal"; "syscall"; "github.com/goconsumer/consumer"; "github.com/goconsumer/consumer/transport/redis")
`

func TestTheFirstScreenOfTheReadmeRunsADemoAndAJob(t *testing.T) {
	t.Parallel()
	job := samples(t, "README.md", "go")[0]
	p := newShell(t)
	demo, _, _ := strings.Cut(samples(t, "README.md", "sh")[0], "#")
	if output := p.command(strings.Replace(demo, "go run ./cmd/", "", 1)); !strings.Contains(output, "Next:\n  consumer demo --ui") {
		t.Errorf("the demo names no next step:\n%s", output)
	}

	url := testredis.Start(t).URL()
	local := strings.NewReplacer("redis://localhost:6379", url)
	worker := p.Start(buildProgram(t, newProject(p.Lab), "worker", local.Replace(sampleImports+job)), nil)
	e2e.AwaitLog(t, patience, worker, "closing order 7")

	file := local.Replace(samples(t, "README.md", "yaml")[0])
	for _, name := range []string{"rabbit", "kafka", "pg", "redis"} {
		p.Configure(strings.Replace(file, "transport: rabbit", "transport: "+name, 1))
		p.command("consumer config check")
	}
	p.command(`consumer publish --process=orders --type=order.close --payload='{"ID":8}'`)
	e2e.AwaitLog(t, patience, worker, "closing order 8")
	p.awaitJobs("complete", 2)
}

func TestChineseReadmeHasTheSameSamples(t *testing.T) {
	comment := regexp.MustCompile(` +(//|#) .*`)
	for _, language := range []string{"sh", "go", "yaml"} {
		code := func(page string) string {
			return comment.ReplaceAllString(strings.Join(samples(t, page, language), ""), "")
		}
		if english, chinese := code("README.md"), code("README.zh-CN.md"); english != chinese {
			t.Errorf("the %s samples differ:\n%s\n%s", language, english, chinese)
		}
	}
}

func TestHeadlineCommandHandlesAJobOnRabbitMQ(t *testing.T) {
	t.Parallel()
	p := newShell(t)
	p.Configure(read(t, "consumer.yaml"))
	for line := range strings.Lines(samples(t, "README.md", "sh")[1]) {
		command, _, _ := strings.Cut(line, "#")
		if strings.HasPrefix(command, "consumer ") || strings.HasPrefix(command, "docker ") {
			p.follow(strings.TrimSpace(command))
		}
	}
	if !strings.Contains(p.host.Cmd.String(), "consumer run --process=job-amqp") {
		t.Errorf("the README runs %s", p.host.Cmd)
	}
	p.awaitJobs("complete", 1)
	p.expectGreenStatus()
}

func TestHeadlineCommandWaitsForItsStoresWhileOnlyRabbitMQRuns(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	p := newShell(t)
	p.Configure(read(t, "consumer.yaml"))
	p.compose("rabbitmq")
	p.env = append(p.env, "REDIS_URL=redis://"+e2e.FreeAddress(t), "AMQP_MANAGEMENT_URL=http://"+e2e.FreeAddress(t))
	p.command("consumer publish --process=job-amqp --type=demo.hello")
	e2e.AwaitLog(t, patience, p.StartShell(p.env, "consumer run --process=job-amqp"), "stay paused until the state store")
}

func TestHeadlineCommandStartsWithoutABroker(t *testing.T) {
	lab := e2e.NewBareLab(t, nil)
	lab.Configure(read(t, "consumer.yaml"))
	worker := lab.Start(e2e.Stock, []string{"CONSUMER_LISTEN=127.0.0.1:0"}, "run", "--process=job-amqp", "--embedded")
	e2e.AwaitReadiness(t, worker.AdminAddr(), 200, patience)
	e2e.AwaitLog(t, patience, worker, "RabbitMQ")
	worker.Stop(patience)
}
