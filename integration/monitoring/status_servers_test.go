package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// withStores puts both stores on the broker's server.
func withStores(l *e2e.Lab) e2e.CLI {
	l.Append(fmt.Sprintf("state: {transport: %s}\ntracking: {transport: %[1]s}\n", l.Broker.Transport()))
	return e2e.CLI{Lab: l, Binary: e2e.Worker}
}

// addWebhook returns a function that lists the posts so far, as "EVENT ID".
func addWebhook(l *e2e.Lab) (posts func() []string) {
	var mu sync.Mutex
	var all []string
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var post struct{ Content string }
		if err := json.NewDecoder(r.Body).Decode(&post); err != nil {
			l.T.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, post.Content)
	}))
	l.T.Cleanup(chat.Close)
	l.Append(fmt.Sprintf(`notify: {url: %q, body: '{"content": "{{.event}} {{.id}}"}'}`+"\n", chat.URL))
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(all)
	}
}

func addAdmin(l *e2e.Lab) (address string) {
	address = e2e.FreeAddress(l.T)
	l.Append(fmt.Sprintf("admin: {listen: %q}\n", address))
	return address
}

func awaitOwnStatus(t *testing.T, address string, texts ...string) {
	t.Helper()
	var body string
	defer func() { t.Log(body) }()
	e2e.Eventually(t, patience, fmt.Sprint("the host shows ", texts), func() bool {
		_, body = e2e.Get(address, "/api/v1/status")
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) })
	})
}

func TestFullDiskThatRefusesPublishesIsCritical(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewPrivatePostgres(t)
	cli := withStores(e2e.NewPlay(t, b, "1"))
	posts := addWebhook(cli.Lab)
	address := addAdmin(cli.Lab)
	cli.Work()
	cli.AwaitState("complete", cli.Publish())
	expectStatus(cli.Lab, "", 0, "No problems.")

	b.FillDiskExceptLog(t)
	api := webtest.Local(t, address)
	e2e.Eventually(t, patience, "a publish is refused", func() bool {
		response := api.Send("POST /api/v1/jobs", `{"type":"play.job","delay_ms":3600000,"payload":{"pad":"`+strings.Repeat("x", 1500)+`"}}`)
		return strings.Contains(api.Read(response), "No space left on device")
	})
	awaitOwnStatus(t, address, `"status":"critical"`, "broker_full:pg", "No space left on device")
	expectStatus(cli.Lab, "", 1, "critical", "No space left on device")
	e2e.Eventually(t, patience, "the incident is posted", func() bool { return slices.Contains(posts(), "opened broker_full:pg") })
}

func TestReadOnlyDatabaseIsOneIncidentOnAllHosts(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewPrivatePostgres(t)
	cli := withStores(e2e.NewPlay(t, b, "1"))
	posts := addWebhook(cli.Lab)
	for range 3 {
		cli.Work()
	}
	cli.AwaitState("complete", cli.Publish())
	setReadOnly := func(value string) {
		b.DB.Exec("ALTER SYSTEM SET default_transaction_read_only = " + value)
		b.DB.Exec("SELECT pg_reload_conf()")
	}
	setReadOnly("on")
	expectStatus(cli.Lab, "", 1, "transport pg is read-only")
	e2e.Eventually(t, patience, "each host has posted", func() bool { return len(posts()) >= 3 })
	setReadOnly("off")
	e2e.Eventually(t, 3*time.Minute, "the end is posted", func() bool { return slices.Contains(posts(), "ended broker_full:pg") })
	if !slices.Equal(slices.Compact(posts()), []string{"opened broker_full:pg", "ended broker_full:pg"}) {
		t.Errorf("the chat has %q", posts())
	}
}

func TestStatusNamesTheTransactionThatLocksJobs(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewPostgres(t, testsql.Postgres)
	cli := withStores(e2e.NewPlay(t, b, "1"))
	cli.Extend("backlog_warning: 5s")
	cli.Push("play", "play.job", 0, 20, func(int) string { return `{}` })
	tx, err := b.DB.Pool.BeginTx(t.Context(), nil)
	testenv.Must(t, err)
	defer tx.Rollback()
	_, err = tx.Exec("SELECT FROM consumer_jobs FOR UPDATE")
	testenv.Must(t, err)
	cli.Work()
	expectStatus(cli.Lab, "", 1, "has locked 20 of the oldest jobs", "make that transaction commit or abort")
}

func TestStatusNamesTheSynchronousStandbyThatIsGone(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	b := e2e.NewPrivatePostgres(t)
	cli := withStores(e2e.NewPlay(t, b, "1"))
	address := addAdmin(cli.Lab)
	standby := b.Server.StartStandby(t)
	cli.Work()
	expectStatus(cli.Lab, "", 0, "No problems.")
	cli.Push("play", "play.job", 0, 200, func(int) string { return `{"ms":500}` })
	standby.Crash()
	e2e.AwaitReadiness(t, address, http.StatusServiceUnavailable, patience)
	expectStatus(cli.Lab, "", 1, "critical", "wait for a synchronous standby", "synchronous_standby_names")
	awaitOwnStatus(t, address, "wait for a synchronous standby")
	testenv.Must(t, standby.Restart())
	expectStatus(cli.Lab, "", 0, "No problems.")
}

func TestHostsReportThatRedisHasLostItsJobs(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	for name, c := range map[string]struct {
		args    []string
		lease   string
		code    int
		message string
	}{
		"within the lease": {nil, "lease: 15s", 1, "has lost its keys"},
		"after the lease":  {nil, "lease: 2s", 1, "has lost its keys"},
		"with persistence": {e2e.DurableRedis, "lease: 2s", 0, "No problems."},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := testredis.Start(t, c.args...)
			cli := withStores(e2e.NewPlay(t, e2e.NewRedis(server), "1"))
			cli.Edit("lease: 2s", c.lease)
			cli.Work()
			cli.AwaitState("complete", cli.Publish())
			cli.Publish("--delay=1h")
			server.Kill()
			time.Sleep(3 * time.Second)
			server.Restart()
			cli.AwaitState("complete", cli.Publish())
			expectStatus(cli.Lab, "", c.code, c.message)
		})
	}
}

func TestJobsGoOnWhileNobodyReadsStderr(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	l := e2e.NewRedisPlay(t, "1")
	l.Append("state: {transport: redis}\n")
	l.Extend("log_success: true")
	address := addAdmin(l)
	pipe := filepath.Join(t.TempDir(), "stderr")
	testenv.Must(t, syscall.Mkfifo(pipe, 0o600))
	unread, err := os.OpenFile(pipe, os.O_RDWR, 0)
	testenv.Must(t, err)
	defer unread.Close()
	binary, err := e2e.Worker()
	testenv.Must(t, err)
	worker := l.StartShell([]string{"LEDGER=" + l.LedgerFile}, fmt.Sprintf("exec %q --config %q run --all 2>%q", binary, l.ConfigFile, pipe))

	ids := l.Push("play", "play.job", 0, 30_000, func(int) string { return `{}` })
	l.AwaitSuccess(3*time.Minute, ids[len(ids)-1])
	expectStatus(l, "", 1, "log lines: nothing was reading stderr")
	if code, body := e2e.Get(address, "/livez"); code != http.StatusOK {
		t.Errorf("/livez answers %d: %s", code, body)
	}
	worker.Signal(syscall.SIGTERM)
	if code := worker.Wait(patience); code != 0 {
		t.Errorf("the exit code is %d", code)
	}
}

func TestCommandsPostATestAndSilenceAnIncident(t *testing.T) {
	t.Parallel()
	cli := withStores(e2e.NewRedisPlay(t, "1"))
	cli.Expect("notify test", 78, "notify.url is empty")
	posts := addWebhook(cli.Lab)
	cli.Command("notify", "test")
	if !slices.Equal(posts(), []string{"opened test", "ended test"}) {
		t.Errorf("the chat has %q", posts())
	}
	cli.Publish()
	cli.Expect("notify silence no_worker:other", 2, "no current problem")
	cli.Expect("notify silence no_worker:play --for=2h", 0, "is silenced until")
	cli.Expect("status", 1, "no_worker:play", "silenced until")
	cli.Expect("audit", 0, "notify silence", "no_worker:play")
	cli.Expect("notify silence no_worker:play --for=0s", 0, "is not silenced")
}

func TestSilenceWithoutAStoreGoesToTheHost(t *testing.T) {
	t.Parallel()
	cli := e2e.CLI{Lab: e2e.NewRedisPlay(t, "1"), Binary: e2e.Worker}
	addWebhook(cli.Lab)
	address := addAdmin(cli.Lab)
	cli.Work()
	e2e.AwaitReadiness(t, address, http.StatusOK, patience)
	cli.Command("pause", "--process=play")
	cli.Command("notify", "silence", "paused:play")
	expectStatus(cli.Lab, "", 1, "since ", "silenced until")
}
