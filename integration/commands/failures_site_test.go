package commands

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/all"
	pgtransport "github.com/goconsumer/consumer/transport/postgres"
)

const (
	patience = time.Minute
	deadPath = "/processes/play/dead-letters"
)

// failureSite is a client with the REST API on a lab.
type failureSite struct {
	*consumer.Client
	t   *testing.T
	lab *e2e.Lab
	url string
	log *e2e.Buffer

	mu        sync.Mutex
	succeeded []string // payloads
}

func options(log io.Writer) []consumer.Option {
	return []consumer.Option{consumer.WithLogger(slog.New(slog.NewJSONHandler(log, nil))), consumer.WithDatabaseDrivers(postgres.Driver())}
}

func newFailureSite(t *testing.T, lab *e2e.Lab) *failureSite {
	s := &failureSite{t: t, lab: lab, log: &e2e.Buffer{}}
	s.Client = lab.Connect(all.Transports(), options(s.log)...)
	s.url = s.serve(admin.HandlerOptions{})
	return s
}

func (s *failureSite) serve(opts admin.HandlerOptions) (url string) {
	handler, err := admin.NewHandler(s.Client, opts)
	testenv.Must(s.t, err)
	server := httptest.NewServer(handler)
	s.t.Cleanup(server.Close)
	return server.URL + "/api/v1"
}

// eachStore runs a test on each kind of dead-letter store, with tracking and retries after an hour.
func eachStore(t *testing.T, test func(*testing.T, *e2e.Lab)) {
	newLab := func(t *testing.T, b e2e.Broker) *e2e.Lab {
		lab := e2e.NewPlay(t, e2e.LongSessions(b), "1")
		lab.Edit("base_delay: 100ms", "base_delay: 1h, max_delay: 1h", "handler_timeout: 2s", "max_size: 2KiB",
			"transports:\n", "tracking: {transport: store}\ntransports:\n  store: {url: \""+testredis.Start(t).URL()+"\"}\n")
		return lab
	}
	e2e.EachBrokerInEveryTier(t, func(t *testing.T, b e2e.Broker) { test(t, newLab(t, b)) })
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		lab := newLab(t, e2e.NewPrivateRedis(t))
		lab.Extend("dead_letter: {driver: sql, database: main}")
		lab.Append("databases: {main: {url: \"" + testsql.Start(t, testsql.Postgres).Migrated(t).URL + "\"}}\n")
		test(t, lab)
	})
}

// script is the payload of a test job. A replayed job succeeds.
type script struct {
	Fail  string `json:"fail,omitempty"`
	Retry string `json:"retry,omitempty"`
}

// work runs a worker until the test ends.
func (s *failureSite) work() {
	registry := core.NewRegistry()
	testenv.Must(s.t, registry.Handle("*", func(_ context.Context, job *core.Job) error {
		var do script
		err := json.Unmarshal(job.Payload, &do)
		switch {
		case err != nil:
			return core.Fail(err)
		case job.Meta.Replayed() > 0:
		case do.Fail != "":
			return core.Fail(errors.New(do.Fail))
		case do.Retry != "":
			return errors.New(do.Retry)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.succeeded = append(s.succeeded, string(job.Payload))
		return nil
	}))
	worker, err := consumer.LoadWorker(s.lab.ConfigFile, all.Transports(), append(options(io.Discard), consumer.WithHandlers(registry))...)
	testenv.Must(s.t, err)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(s.t.Context()) }()
	s.t.Cleanup(func() { s.t.Log("worker stopped:", <-stopped) })
}

func (s *failureSite) publish(id, jobType string, do script) {
	s.t.Helper()
	_, err := s.Publish(s.t.Context(), "play", jobType, do, consumer.ID(id))
	testenv.Must(s.t, err)
}

// await waits until there are this many failing jobs and dead letters.
func (s *failureSite) await(failing, dead int) (report consumer.FailureReport) {
	s.t.Helper()
	e2e.Eventually(s.t, patience, "the jobs have failed", func() bool {
		var err error
		report, err = s.Failures(s.t.Context(), consumer.FailureQuery{})
		testenv.Must(s.t, err)
		return !report.Partial && report.Processes[0].Failing == failing && report.Processes[0].Dead == dead
	})
	return report
}

func (s *failureSite) awaitSuccess(payload string) {
	s.t.Helper()
	e2e.Eventually(s.t, patience, "a job has run with "+payload, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Contains(s.succeeded, payload)
	})
}

// expectDead checks the ids of the matching dead letters, in any order.
func (s *failureSite) expectDead(filter deadletter.Filter, want ...string) {
	s.t.Helper()
	var ids []string
	for entry, err := range s.DeadLetters(s.t.Context(), "play", filter) {
		testenv.Must(s.t, err)
		ids = append(ids, entry.ID)
	}
	slices.Sort(ids)
	if !slices.Equal(ids, want) {
		s.t.Fatalf("%+v: got the dead letters %q, want %q", filter, ids, want)
	}
}

// send makes a request such as "GET /failures". headers are pairs of name and value.
func (s *failureSite) send(route, body string, headers ...string) *http.Response {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	testenv.Must(s.t, err)
	request.Header.Set("Content-Type", "application/json")
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := e2e.SignedIn.Do(request)
	testenv.Must(s.t, err)
	return response
}

// call expects a status and a part of the response.
func (s *failureSite) call(route, body string, status int, want string, headers ...string) {
	s.t.Helper()
	response := s.send(route, body, headers...)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !strings.Contains(string(text), want) {
		s.t.Fatalf("%s %.100s: got %d %s (%v), want %d with %s", route, body, response.StatusCode, text, err, status, want)
	}
}

// command expects an exit code and a part of the output, which it returns.
func (s *failureSite) command(line, stdin string, code int, want string) string {
	s.t.Helper()
	var out e2e.Buffer
	got := cli.Execute(s.t.Context(), cli.Options{Transports: []transport.Transport{pgtransport.Transport()}, Databases: []database.Driver{postgres.Driver()}}, cli.Process{
		Args: append(strings.Fields(line), "--config", s.lab.ConfigFile), Stdin: strings.NewReader(stdin),
		Stdout: &out, Stderr: &out, Signals: make(chan os.Signal),
	})
	if got != code || !strings.Contains(out.String(), want) {
		s.t.Fatalf("%s: got exit code %d, want %d and %q:\n%s", line, got, code, want, &out)
	}
	return out.String()
}

// pushDead adds dead letters to a Redis list. errorOf returns the error of each.
func pushDead(t *testing.T, lab *e2e.Lab, n int, errorOf func(i int) string) {
	records := make([]any, n)
	for i := range records {
		job, err := core.NewJob("mail", nil)
		testenv.Must(t, err)
		records[i] = deadletter.Append(nil, &core.DeadRecord{Job: job, Error: errorOf(i), At: time.Unix(1_700_000_000+int64(i), 0)})
	}
	testenv.Must(t, lab.Client.LPush(t.Context(), "job:dead:{play}", records...).Err())
}
