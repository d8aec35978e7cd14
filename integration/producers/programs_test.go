package producers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// need skips the test if a program is missing. provider is its name in scripts/brokers.sh.
func need(t *testing.T, provider, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		testserver.Missing(t, provider, program+` is not installed: run eval "$(scripts/brokers.sh env full)"`)
	}
}

// program is a file in testdata; see README.md.
type program struct{ provider, interpreter, file string }

var (
	celery            = program{"python-producers", "python-with-producers", "celery_send.py"}
	celeryWorker      = program{"python-producers", "python-with-producers", "celery_worker.py"}
	cloudEvents       = program{"python-producers", "python-with-producers", "cloudevents_send.py"}
	cloudEventsReader = program{"python-producers", "python-with-producers", "cloudevents_read.py"}
	librdkafkaKeys    = program{"python-producers", "python-with-producers", "keys_send.py"}
	javaKeys          = program{"debezium", "java-with-debezium", "KeysSend.java"}
	confluent         = program{"python-producers", "python-with-producers", "confluent_send.py"}
	confluentReader   = program{"python-producers", "python-with-producers", "confluent_read.py"}
	ownConsumer       = program{"python-producers", "python-with-producers", "takeover.py"}
	debezium          = program{"debezium", "java-with-debezium", "Debezium.java"}
	sidekiq           = program{"sidekiq", "ruby", "sidekiq_send.rb"}
	symfony           = program{"symfony-messenger", "php", "symfony_send.php"}
)

// commandLine returns the command that runs the program.
func (p program) commandLine(t *testing.T, args []string) []string {
	t.Helper()
	need(t, p.provider, p.interpreter)
	return append([]string{"env", "PYTHONDONTWRITEBYTECODE=1", p.interpreter, filepath.Join("testdata", p.file)}, args...)
}

// send publishes one message per request, and returns the ids that the program prints.
func (p program) send(t *testing.T, requests []string, args ...string) []string {
	t.Helper()
	var stdin, stderr strings.Builder
	for _, request := range requests {
		stdin.WriteString(strings.ReplaceAll(request, "\n", " ") + "\n")
	}
	line := p.commandLine(t, args)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin.String()), &stderr
	stdout, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", p.file, err, &stderr)
	}
	return strings.Fields(string(stdout))
}

// service is a program that runs beside a test.
type service struct {
	*testserver.Process
	log string // the file with its output
}

// serve starts the program and waits until it prints the line ready. It is killed when the test ends.
func (p program) serve(t *testing.T, ready string, args ...string) service {
	t.Helper()
	programs := testserver.Programs{Log: filepath.Join(t.TempDir(), "log")}
	process, err := programs.Start(p.commandLine(t, args)...)
	testenv.Must(t, err)
	t.Cleanup(process.Kill)
	s := service{process, programs.Log}
	testenv.Must(t, programs.Await(process, p.file, func(context.Context) error {
		if !strings.Contains("\n"+s.output(t), "\n"+ready+"\n") {
			return errors.New("it has not printed " + ready)
		}
		return nil
	}))
	return s
}

func (s service) output(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(s.log)
	testenv.Must(t, err)
	return string(text)
}

const registryPath = "/apis/ccompat/v6"

// registry is an Apicurio Registry. It ends with the test process at the latest.
type registry struct {
	*testserver.Process
	addr string

	producing sync.Mutex
}

func registryURL(addr string) string { return "http://" + addr + registryPath }

func (r *registry) url() string { return registryURL(r.addr) }

// produce runs one producer at a time, because the registry answers 409 if two create the same subject at once.
func (r *registry) produce(t *testing.T, requests []string, brokers, topic string) {
	t.Helper()
	r.producing.Lock()
	defer r.producing.Unlock()
	confluent.send(t, requests, brokers, topic, r.url())
}

func runRegistry() (*registry, error) {
	addr, err := testserver.FreeAddress()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "registry")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // only a failed start needs the log
	_, port, _ := net.SplitHostPort(addr)
	programs := testserver.Programs{Env: []string{"QUARKUS_HTTP_PORT=" + port}, Log: filepath.Join(dir, "log")}
	process, err := programs.Start("apicurio-registry")
	if err != nil {
		return nil, err
	}
	return &registry{Process: process, addr: addr}, programs.Await(process, "the schema registry", func(context.Context) error {
		status, body := e2e.Get(addr, registryPath+"/subjects")
		if status != http.StatusOK {
			return fmt.Errorf("status %d: %s", status, body)
		}
		return nil
	})
}

var runSharedRegistry = sync.OnceValues(runRegistry)

// sharedRegistry returns the registry of the tests that do not stop it.
func sharedRegistry(t *testing.T) *registry {
	t.Helper()
	need(t, "schema-registry", "apicurio-registry")
	r, err := runSharedRegistry()
	testenv.Must(t, err)
	return r
}

// startRegistry starts an empty registry for one test.
func startRegistry(t *testing.T) *registry {
	t.Helper()
	need(t, "schema-registry", "apicurio-registry")
	r, err := runRegistry()
	testenv.Must(t, err)
	t.Cleanup(r.Kill)
	return r
}

// schemaID returns the id of a subject's latest schema.
func (r *registry) schemaID(t *testing.T, subject string) any {
	t.Helper()
	status, body := e2e.Get(r.addr, registryPath+"/subjects/"+subject+"/versions/latest")
	if status != http.StatusOK {
		t.Fatalf("subject %s: status %d: %s", subject, status, body)
	}
	return parseObject(t, body)["id"]
}
