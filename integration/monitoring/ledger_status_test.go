package monitoring

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// expectStatus waits for an exit code of the status command, and for texts in its output.
func expectStatus(l *e2e.Lab, flags string, wantCode int, texts ...string) {
	l.T.Helper()
	s := site{CLI: e2e.CLI{Lab: l}}
	s.until("the exit code and the output", func() (differences []string) {
		code, stdout, stderr := l.Run(e2e.Worker, strings.Fields("status "+flags)...)
		for _, text := range texts {
			if code != wantCode || !strings.Contains(stdout+stderr, text) {
				differences = append(differences, fmt.Sprintf("want %d and %q, got %d and:\n%s%s", wantCode, text, code, stdout, stderr))
			}
		}
		return differences
	})
}

func TestStatusWithoutAStoreAsksTheHost(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	expectStatus(l, "", 3, "No problem was found", "Not checked:", "hosts share no state store")
	expectStatus(l, "--ignore=host_lots", 2, "did you mean host_lost")

	address := e2e.FreeAddress(t)
	l.Append(fmt.Sprintf("admin: {listen: %q}\n", address))
	expectStatus(l, "", 1, "critical", "cannot reach a host at "+address, "run: worker run --all")

	cli := e2e.CLI{Lab: l, Binary: e2e.Worker}
	worker := cli.Work()
	e2e.AwaitReadiness(t, address, http.StatusOK, patience)
	const otherHosts = "--ignore=host_lost,process_failing,config_differs"
	expectStatus(l, otherHosts, 0, "No problems.")

	valid := l.ReadConfig()
	l.Configure(valid + "proceses: {}\n")
	worker.Signal(syscall.SIGHUP)
	e2e.Eventually(t, patience, "the reload is refused", func() bool { return len(worker.Entries("config.refused")) == 1 })
	l.Configure(valid)
	expectStatus(l, "", 1, "1 host has refused a reload", "proceses")
	worker.Signal(syscall.SIGHUP)
	expectStatus(l, "", 3, "No problem was found")

	cli.Command("pause", "--process=play")
	cli.Publish()
	expectStatus(l, otherHosts, 1, "process play is paused on all hosts, with 1 ready job", "run: worker resume --process=play")
}

func TestStatusNamesTheServerThatIsFullOrHangs(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l, store := e2e.NewRedisPlay(t, "1"), testredis.Start(t)
	l.Edit("transports:\n", fmt.Sprintf("state: {transport: store}\ntracking: {transport: store}\ntransports:\n  store: {url: %q}\n", store.URL()))
	expectStatus(l, "", 0, "No problems.")

	store.Client().ConfigSet(t.Context(), "maxmemory", "1")
	l.Client.ConfigSet(t.Context(), "maxmemory", "1")
	expectStatus(l, "", 1, "the state store is full", "is full; that server also holds the tracking store", "the broker of transport redis is full")

	store.Pause()
	defer store.Resume()
	l.Server.Pause()
	defer l.Server.Resume()
	expectStatus(l, "", 1, "cannot reach the state store", "; that server also holds the tracking store", "cannot reach the broker of transport redis", "Not checked:")
}

func TestServerOfBrokerAndStoresIsOneProblem(t *testing.T) {
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Edit(l.Server.URL(), "redis://"+e2e.FreeAddress(t))
	l.Append("state: {transport: redis}\ntracking: {transport: redis}\n")
	code, stdout, _ := l.Run(e2e.Worker, "status")
	if code != 1 || strings.Count(stdout, "fix: ") != 1 || !strings.Contains(stdout, "also holds the state store and the tracking store") {
		t.Errorf("exit code %d:\n%s", code, stdout)
	}
}
