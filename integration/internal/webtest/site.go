// Package webtest starts sites and calls their API, for the tests in integration/web and integration/browser.
package webtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/tracking"
	"github.com/goconsumer/consumer/transport/all"
)

const (
	// Patience is the deadline of a wait.
	Patience = time.Minute
	// Prefix is the path at which StartSite mounts the dashboard.
	Prefix = "/ops/queues"
	// SubmitRoute submits a workflow.
	SubmitRoute = "POST /api/v1/workflows"
	// DeadPath lists the dead letters of the process play.
	DeadPath = "/api/v1/processes/play/dead-letters"
)

// The parts of a config. RedisConfig needs the broker's URL.
const (
	RedisConfig = `
transports: {redis: {url: %q}}
processes:
  play: {transport: redis, queue: play, priority: levels, shutdown_timeout: 10ms, retry: {base_delay: 1h, max_delay: 1h}}
`
	WithTracking  = "\ntracking: {transport: redis}\n"
	LimitByTenant = "concurrency_limit: {limit: 1, by: meta.tenantId}" // a key of the process
	WithSchedule  = `
state: {transport: redis}
schedules: {leap: {cron: "0 0 29 2 *", process: play, type: scheduled}}
`
)

// Site is a worker whose dashboard is mounted under a prefix, as in a user's program.
type Site struct {
	Client
	Lab    *e2e.Lab
	Server *httptest.Server
	Steps  chan struct{} // each value lets a job with "steps" advance by one

	runs *runs
}

// runs has the payload of each call of the handler, by job id.
type runs struct {
	mu       sync.Mutex
	payloads map[string][]string
}

// Runs returns the payloads with which the handler has been called for an id, byte for byte.
func (s *Site) Runs(id string) []string {
	s.runs.mu.Lock()
	defer s.runs.mu.Unlock()
	return slices.Clone(s.runs.payloads[id])
}

// AwaitRuns waits for as many calls of the handler as there are payloads, and checks that it has got exactly those.
func (s *Site) AwaitRuns(id string, payloads ...string) {
	s.T.Helper()
	e2e.Eventually(s.T, Patience, fmt.Sprint("job ", id, " has run ", len(payloads), " times"), func() bool { return len(s.Runs(id)) >= len(payloads) })
	if got := s.Runs(id); !slices.Equal(got, payloads) {
		s.T.Errorf("job %s has run with %q, want %q", id, got, payloads)
	}
}

// RedisLab returns a lab with RedisConfig and further sections.
func RedisLab(t *testing.T, more string) *e2e.Lab {
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(fmt.Sprintf(RedisConfig, lab.Server.URL()) + more)
	return lab
}

// NewSite starts a site on Redis with tracking and a schedule.
func NewSite(t *testing.T) *Site {
	return StartSite(t, RedisLab(t, WithTracking+WithSchedule), admin.HandlerOptions{})
}

// StartSite runs a worker with the lab's config until the test ends, and waits until it is ready.
func StartSite(t *testing.T, lab *e2e.Lab, opts admin.HandlerOptions) *Site {
	s := &Site{Lab: lab, Steps: make(chan struct{}, 10), runs: &runs{payloads: map[string][]string{}}}
	registry := core.NewRegistry()
	testenv.Must(t, registry.Handle("*", s.handle))
	worker, err := consumer.LoadWorker(lab.ConfigFile, all.Transports(), consumer.WithHandlers(registry),
		consumer.WithDatabaseDrivers(postgres.Driver()), consumer.WithLogger(slog.New(slog.DiscardHandler)))
	testenv.Must(t, err)
	opts.Prefix = Prefix
	handler, err := admin.NewHandler(worker.Client(), opts)
	testenv.Must(t, err)
	s.Server = httptest.NewServer(handler)
	s.Client = Client{T: t, Base: s.Server.URL + Prefix, Token: opts.Token}
	if opts.Token == "" && !opts.ExternalAuth {
		s.Token = e2e.MadeToken()
	}
	stopped := make(chan error)
	go func() { stopped <- worker.Run(t.Context()) }()
	t.Cleanup(func() {
		s.ShutDown()
		t.Log("worker stopped:", <-stopped)
	})
	e2e.Eventually(t, Patience, "the worker is ready", func() bool { return worker.Ready() == nil })
	return s
}

// ShutDown fails if an event stream keeps the server from shutting down.
func (s *Site) ShutDown() {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	testenv.Must(s.T, s.Server.Config.Shutdown(ctx))
}

// Script is the payload of a test job. A replayed job does not fail again.
type Script struct {
	Steps int64  `json:"steps,omitempty"`
	Say   string `json:"say,omitempty"` // becomes a log line, progress data and the result
	Fail  string `json:"fail,omitempty"`
	Retry string `json:"retry,omitempty"`
	// Save becomes the checkpoint.
	Save string `json:"save,omitempty"`
}

func (s *Site) handle(ctx context.Context, job *core.Job) error {
	s.runs.mu.Lock()
	s.runs.payloads[job.ID] = append(s.runs.payloads[job.ID], string(job.Payload))
	s.runs.mu.Unlock()
	var do Script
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
		case <-s.Steps:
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
		return jobresult.Retry(errors.New(do.Retry))
	}
	return nil
}

// Run publishes a job and waits until it is in the state. A delayed job is due in an hour.
func (s *Site) Run(id, jobType string, do Script, state string) {
	s.T.Helper()
	job := Object{"id": id, "type": jobType, "payload": do}
	if state == "delayed" {
		job["delay_ms"] = time.Hour.Milliseconds()
	}
	s.Call("POST /api/v1/jobs", Encode(job), http.StatusCreated)
	s.AwaitState(id, state)
}

// RunToDeadLetter publishes a job that fails and waits for its dead letter, which is stored after
// its record says dead.
func (s *Site) RunToDeadLetter(id string) {
	s.T.Helper()
	s.Run(id, "mail", Script{Fail: "no"}, "dead")
	s.Await(DeadPath+"/"+url.PathEscape(id), Encode(Object{"id": id}))
}

// AwaitState waits until the job is in the state.
func (s *Site) AwaitState(id, state string) {
	s.T.Helper()
	s.Await("/api/v1/jobs/"+url.PathEscape(id), `{"state":"`+state+`"}`)
}

// Behind returns the site as it is reached through a program's middleware.
func (s *Site) Behind(middleware func(http.ResponseWriter, *http.Request, http.Handler)) *Site {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { middleware(w, r, s.Server.Config.Handler) }))
	s.T.Cleanup(func() { server.Config.Close() })
	return s.At(server.URL + Prefix)
}

// At returns the site as it is reached at another URL.
func (s *Site) At(base string) *Site {
	other := *s
	other.Base = base
	return &other
}

// WithoutFlush is a middleware whose writer cannot flush.
func WithoutFlush(w http.ResponseWriter, r *http.Request, next http.Handler) {
	next.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
}
