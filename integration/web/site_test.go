// Package web tests the REST API and the dashboard against real brokers and a real browser.
package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const (
	patience = time.Minute
	prefix   = "/ops/queues"
	deadPath = "/api/v1/processes/play/dead-letters"
)

// The parts of a config. redisConfig needs the broker's URL.
const (
	redisConfig = `
transports: {redis: {url: %q}}
processes:
  play: {transport: redis, queue: play, priority: levels, shutdown_timeout: 10ms, retry: {base_delay: 1h, max_delay: 1h}}
`
	withTracking  = "\ntracking: {transport: redis}\n"
	limitByTenant = "concurrency_limit: {limit: 1, by: meta.tenantId}" // a key of the process
	withSchedule  = `
state: {transport: redis}
schedules: {leap: {cron: "0 0 29 2 *", process: play, type: scheduled}}
`
)

// site is a worker whose dashboard is mounted under a prefix, as in a user's program.
type site struct {
	client
	lab    *e2e.Lab
	server *httptest.Server
	steps  chan struct{} // each value lets a job with "steps" advance by one
}

func redisLab(t *testing.T, more string) *e2e.Lab {
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(fmt.Sprintf(redisConfig, lab.Server.URL()) + more)
	return lab
}

// newSite starts a site on Redis with tracking and a schedule.
func newSite(t *testing.T) *site {
	return startSite(t, redisLab(t, withTracking+withSchedule), admin.HandlerOptions{})
}

func startSite(t *testing.T, lab *e2e.Lab, opts admin.HandlerOptions) *site {
	s := &site{lab: lab, steps: make(chan struct{}, 10)}
	registry := core.NewRegistry()
	must(t, registry.Handle("*", s.handle))
	worker, err := consumer.LoadWorker(lab.ConfigFile, all.Transports(), consumer.WithHandlers(registry),
		consumer.WithDatabaseDrivers(postgres.Driver()), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	must(t, err)
	opts.Prefix = prefix
	handler, err := admin.NewHandler(worker.Client(), opts)
	must(t, err)
	s.server = httptest.NewServer(handler)
	s.client = client{t: t, base: s.server.URL + prefix, token: opts.Token}
	stopped := make(chan error)
	go func() { stopped <- worker.Run(t.Context()) }()
	t.Cleanup(func() {
		s.shutDown()
		t.Log("worker stopped:", <-stopped)
	})
	e2e.Eventually(t, patience, "the worker is ready", func() bool { return worker.Ready() == nil })
	return s
}

// shutDown fails if an event stream keeps the server from shutting down.
func (s *site) shutDown() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	must(s.t, s.server.Config.Shutdown(ctx))
}

// script is the payload of a test job. A replayed job does not fail again.
type script struct {
	Steps int64  `json:"steps,omitempty"`
	Say   string `json:"say,omitempty"` // becomes a log line, progress data and the result
	Fail  string `json:"fail,omitempty"`
	Retry string `json:"retry,omitempty"`
	// Save becomes the checkpoint.
	Save string `json:"save,omitempty"`
}

func (s *site) handle(ctx context.Context, job *core.Job) error {
	var do script
	if err := json.Unmarshal(job.Payload, &do); err != nil {
		return core.Fail(err)
	}
	if do.Save != "" {
		err := consumer.SaveCheckpointAndWait(ctx, do.Save)
		if err != nil {
			return err
		}
	}
	for step := range do.Steps {
		select {
		case <-s.steps:
			tracking.Progress(ctx, step+1, do.Steps, nil)
			tracking.Log(ctx, "step %d", step+1)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if do.Say != "" {
		tracking.Log(ctx, "%s", do.Say)
		tracking.Progress(ctx, 1, 1, do.Say)
		if err := consumer.SetResult(ctx, do.Say); err != nil {
			return err
		}
	}
	switch {
	case do.Fail != "" && job.Meta.Replayed() == 0:
		return core.Fail(errors.New(do.Fail))
	case do.Retry != "":
		return core.Retry(errors.New(do.Retry))
	}
	return nil
}

// run publishes a job and waits until it is in the state. A delayed job is due in an hour.
func (s *site) run(id, jobType string, do script, state string) {
	s.t.Helper()
	job := object{"id": id, "type": jobType, "payload": do}
	if state == "delayed" {
		job["delay_ms"] = time.Hour.Milliseconds()
	}
	s.call("POST /api/v1/jobs", encode(job), http.StatusCreated)
	s.awaitState(id, state)
}

// runToDeadLetter publishes a job that fails and waits for its dead letter, which is stored after
// its record says dead.
func (s *site) runToDeadLetter(id string) {
	s.t.Helper()
	s.run(id, "mail", script{Fail: "no"}, "dead")
	s.await(deadPath+"/"+url.PathEscape(id), encode(object{"id": id}))
}

func (s *site) awaitState(id, state string) {
	s.t.Helper()
	s.await("/api/v1/jobs/"+url.PathEscape(id), `{"state":"`+state+`"}`)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
