package manual_test

import (
	"crypto/rand"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// buildPatience is for a command that may compile a program first.
const buildPatience = 10 * time.Minute

// project is a directory that init has written, and a user's shell in it.
type project struct {
	*e2e.Lab
	// terminals holds the commands that init has printed for the first and the second terminal.
	terminals [][]string
	// env is the environment of the commands. A later entry replaces an earlier one.
	env     []string
	address string
	host    *e2e.Program
}

// initProject runs init in a new directory, whose name is unique because Kafka's topics are named after it.
// The test fails if a command connects to a server that compose has not started.
func initProject(t *testing.T, flags ...string) *project {
	p := newShell(t)
	name := "shop-" + rand.Text()[:8]
	output := p.command("consumer init " + name + " " + strings.Join(flags, " "))
	for paragraph := range strings.SplitSeq(output, "\n\n") {
		if !strings.HasPrefix(paragraph, "  ") {
			continue
		}
		commands := strings.Split(strings.TrimSpace(paragraph), "\n  ")
		if commands[0] != "cd "+name {
			t.Fatalf("a terminal does not start in the project:\n%s", output)
		}
		p.terminals = append(p.terminals, commands[1:])
	}
	if len(p.terminals) != 2 {
		t.Fatalf("want the commands of two terminals:\n%s", output)
	}
	if !strings.Contains(output, "dashboard is at http://"+p.address+".") {
		t.Errorf("want the dashboard's address %s:\n%s", p.address, output)
	}
	p.Dir = filepath.Join(p.Dir, name)
	p.ConfigFile = filepath.Join(p.Dir, "consumer.yaml")
	return p
}

// newShell returns an empty directory, with consumer in PATH and no server in reach.
func newShell(t *testing.T) *project {
	p := &project{Lab: e2e.NewBareLab(t, nil), address: e2e.FreeAddress(t)}
	p.Dir = filepath.Dir(p.ConfigFile)
	binary, err := e2e.Stock()
	if err != nil {
		t.Fatal(err)
	}
	p.env = append(os.Environ(),
		"PATH="+filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"),
		"CONSUMER_CONFIG=",
		"CONSUMER_LISTEN="+p.address,
		"CONSUMER_URL=http://"+p.address,
		"REDIS_URL=redis://"+tripwire(t, "Redis"),
		"POSTGRES_URL=postgres://"+tripwire(t, "PostgreSQL"),
		"AMQP_URL=amqp://"+tripwire(t, "RabbitMQ"),
		"AMQP_MANAGEMENT_URL=http://"+tripwire(t, "RabbitMQ's management API"),
		"KAFKA_URL=kafka://"+tripwire(t, "Kafka"),
	)
	return p
}

// tripwire returns an address that fails the test if a program connects to it.
func tripwire(t *testing.T, server string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		conn, err := listener.Accept()
		if err == nil {
			t.Errorf("a program has connected to %s, which the project does not need", server)
			conn.Close()
			listener.Close()
		}
	}()
	t.Cleanup(func() {
		listener.Close()
		<-done
	})
	return listener.Addr().String()
}

// compose starts a test server in place of each service of compose.yaml.
func (p *project) compose(services ...string) {
	t := p.T
	for _, service := range services {
		if !strings.Contains(read(t, "compose.yaml"), "\n  "+service+":\n") {
			t.Fatalf("compose.yaml has no service %s", service)
		}
		switch service {
		case "redis":
			p.env = append(p.env, "REDIS_URL="+testredis.Start(t, "--appendonly", "yes").URL())
		case "postgres":
			testenv.Transport(t, "postgres")
			p.env = append(p.env, "POSTGRES_URL="+testsql.Start(t, testsql.Postgres).Empty(t).URL)
		case "rabbitmq":
			rabbit := e2e.NewRabbitMQ(t, testrabbit.V3, "quorum")
			p.env = append(p.env, "AMQP_URL="+rabbit.URL(), "AMQP_MANAGEMENT_URL="+rabbit.Server.Management())
		case "kafka":
			p.env = append(p.env, "KAFKA_URL="+e2e.NewKafka(t).URL())
		}
	}
}

// follow enters commands as a user would, and returns the output of the last. A host keeps running.
func (p *project) follow(commands ...string) (output string) {
	p.T.Helper()
	for _, line := range commands {
		if strings.HasPrefix(line, "go ") {
			// Otherwise several tests would compile the same packages at once.
			goCommand(p.T, p.Dir, "list", "-export", ".")
		}
		services, isCompose := strings.CutPrefix(line, "docker compose up --wait ")
		switch {
		case isCompose:
			p.compose(strings.Fields(services)...)
		case strings.Contains(line, " run --"):
			p.startHost(line)
		default:
			output = p.command(line)
		}
	}
	return output
}

func (p *project) startHost(line string) {
	p.T.Helper()
	p.host = p.StartShell(p.env, line)
	e2e.Eventually(p.T, buildPatience, "the host is ready", func() bool {
		if p.host.Exited() {
			p.T.Fatalf("%s has exited", line)
		}
		code, _ := e2e.Get(p.address, "/readyz")
		return code == http.StatusOK
	})
}

// command expects exit code 0 and returns the standard output.
func (p *project) command(line string) string {
	p.T.Helper()
	program := p.StartShell(p.env, line)
	if code := program.Wait(buildPatience); code != 0 {
		p.T.Fatalf("%s: exit code %d: %s%s", line, code, program.Stdout.String(), program.Stderr.String())
	}
	return program.Stdout.String()
}

// listedJob is an entry of jobs ls.
type listedJob struct {
	ID          string
	Attempt     int
	MaxAttempts int `json:"max_attempts"`
}

// awaitJobs waits until jobs ls has n jobs in a state.
func (p *project) awaitJobs(state string, n int) (jobs []listedJob) {
	p.T.Helper()
	e2e.Eventually(p.T, 2*patience, "the jobs are "+state, func() bool {
		output := p.command("consumer jobs ls --limit=0 -o json --state=" + state)
		if err := json.Unmarshal([]byte(output), &jobs); err != nil {
			p.T.Fatal(err)
		}
		return len(jobs) == n
	})
	return jobs
}

// expectGreenStatus expects that status has checked everything and found nothing.
func (p *project) expectGreenStatus() {
	p.T.Helper()
	var summary struct{ Status string }
	output := p.command("consumer status -o json")
	if err := json.Unmarshal([]byte(output), &summary); err != nil || summary.Status != "ok" {
		p.T.Errorf("the status is not ok: %s", output)
	}
}

// expectGreenDashboard requests the data of each page.
func (p *project) expectGreenDashboard(process string) {
	p.T.Helper()
	wants := map[string]string{
		"status":   `"status":"ok"`,
		"info":     `"tracking":true`,
		"failures": `"partial":false`,
		"jobs":     `"process":"` + process + `"`,
		"stats":    `"process":"` + process + `"`,
	}
	for _, route := range []string{
		"status", "info", "failures", "jobs", "stats", "audit", "breakers", "handlers", "history", "hosts", "job-counts", "job-types",
		"limits", "processes", "processes/" + process + "/dead-letters", "schedules", "transports", "workflows",
	} {
		code, body := e2e.Get(p.address, "/api/v1/"+route)
		if code != http.StatusOK || !strings.Contains(body, wants[route]) {
			p.T.Errorf("GET %s: want 200 with %s, got %d: %s", route, wants[route], code, body)
		}
	}
}

// needProgram skips the test if an interpreter is missing.
func needProgram(t *testing.T, name string) {
	provider := name
	if name == "python3" {
		provider = "sdk-tools"
	}
	if _, err := exec.LookPath(name); err != nil {
		testserver.Missing(t, provider, name+" is not installed: run scripts/brokers.sh "+provider)
	}
}

// emptyDatabase starts a PostgreSQL, and returns a connection whose URL has no parameters.
func emptyDatabase(t *testing.T) testsql.DB {
	testenv.Transport(t, "postgres")
	server := testsql.Start(t, testsql.Postgres)
	url, _, _ := strings.Cut(server.Empty(t).URL, "?")
	return server.Connect(t, url)
}
