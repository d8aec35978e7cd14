package incidents

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/shared/schedule"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
)

// incident is something that goes wrong with one process, whose name is also its usual job type.
type incident struct {
	process
	// fault is the handler of that type from begin to end. At other times its jobs succeed.
	fault core.Handler
	// begin starts the incident, and returns the function that ends it. It may be nil.
	begin func(s *site) (end func())
	// interval is the time between the jobs that are published throughout the test. 0 means none.
	interval time.Duration

	// id starts the id of the problem, whose message has every text in says.
	id   string
	says []string
	// quotes is a further text of the message, which comes from an error and so is in no post.
	quotes string
	// threshold is the time from the start until the problem exists.
	threshold time.Duration
	// patience is the further time until it is worth a post.
	patience time.Duration
	// lingers is the time from the end until the problem is gone.
	lingers time.Duration

	// shared is true for an outage of the state store. It keeps other problems from being checked,
	// and each host may announce it.
	shared bool
}

func failWith(err error) core.Handler { return func(context.Context, *core.Job) error { return err } }

var errTable = core.Fail(fmt.Errorf("no such table for %q", secret))

func submit(s *site, operator *workflow.Workflows, name, process string) {
	steps := []workflow.Step{{Name: "first", Process: process, Outgoing: newJob(process)}}
	_, _, _ = operator.Submitter.Submit(s.ctx, workflow.Definition{Name: name, Steps: steps}) // It fails while the store is down.
}

var incidents = []incident{
	{
		process: process{name: "rejected"}, interval: 2 * time.Second,
		fault: failWith(core.Fail(errors.New("HTTP 422: amount is missing"))),
		id:    "jobs_dead:rejected:rejected", says: []string{`type "rejected"`}, quotes: "HTTP 422: amount is missing",
		lingers: 15 * time.Minute,
	},
	{
		process: process{name: "unhandled", keys: "unregistered: dead"},
		begin: func(s *site) func() {
			s.publish("unhandled", "mail.v2", 299)
			sim.Advance(time.Second)
			return s.every(5*time.Minute, func() { s.publish("unhandled", "mail.v2", 1) })
		},
		id: "jobs_dead:unhandled:mail.v2", says: []string{`300 jobs of type "mail.v2"`, "unregistered"},
		threshold: 5 * time.Second, lingers: 15 * time.Minute,
	},
	{
		process: process{name: "steps"}, fault: failWith(errTable),
		begin: func(s *site) func() {
			workflows, err := s.operator.Workflows.Ready()
			testenv.Must(s.t, err)
			return s.every(time.Minute, func() { submit(s, workflows, fmt.Sprint("import ", time.Now().Unix()), "steps") })
		},
		id: "workflows_failed:import", says: []string{`1 workflow named "import <*>"`, `type "steps"`}, quotes: "no such table",
		lingers: 15 * time.Minute,
	},
	{
		process: process{name: "hanging"}, interval: 2 * time.Second,
		fault: func(ctx context.Context, _ *core.Job) error {
			<-ctx.Done()
			return ctx.Err()
		},
		id: "slots_busy:hanging", says: []string{"no job of process hanging has finished", `type "hanging"`},
		threshold: 30 * time.Second, lingers: 8 * time.Minute, // The last hang ends, and then its failures age.
	},
	{
		process: process{name: "half"}, interval: time.Second,
		fault: func(_ context.Context, job *core.Job) error {
			if job.Attempt == 1 {
				return errors.New("HTTP 503")
			}
			return nil
		},
		id: "jobs_failing:half:half", says: []string{`type "half"`, "of the last"}, quotes: "HTTP 503",
		threshold: 10 * time.Second, lingers: 6 * time.Minute,
	},
	{
		process: process{name: "lonely"}, interval: time.Second,
		fault: func(_ context.Context, job *core.Job) error {
			if job.ID == "bad" {
				return fmt.Errorf("cannot charge %q", secret)
			}
			return nil
		},
		begin: func(s *site) func() {
			bad := newJob("lonely")
			bad.Job.ID = "bad"
			testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.ctx, "lonely", []core.Outgoing{bad})...))
			return func() {}
		},
		id: "jobs_failing:lonely:lonely", says: []string{`a job of type "lonely"`, "5 times"}, quotes: "cannot charge",
		threshold: 15 * time.Second, lingers: 25 * time.Minute, // The next attempt is as far away as the first.
		patience: 105 * time.Second, // Its eighth attempt is the first that shows a failure of well over a minute.
	},
	{
		process: process{name: "restarted", spare: true},
		begin: func(s *site) func() {
			killHostOf(s, "restarted")
			return func() { s.start("restarted") }
		},
		id: "host_lost", says: []string{"has been silent"},
		threshold: 10 * time.Second,
	},
	{
		process: process{name: "overdue"},
		begin: func(s *site) func() {
			scheduleForAbsentHost(s, "overdue-report")
			return func() { testenv.Must(s.t, s.operator.Schedules.Delete(s.ctx, "overdue-report")) }
		},
		id: "schedule_overdue:overdue-report", says: []string{"is overdue"},
		threshold: 65 * time.Second,
	},
	{
		process: process{name: "dropped"},
		begin: func(s *site) func() {
			config := scheduleForAbsentHost(s, "dropped-report")
			sim.Advance(70 * time.Second) // The host returns before the overdue schedule is announced.
			late := s.startWith(config, "dropped-report")
			sim.Advance(5 * time.Second)
			_, err := late.Service.Schedules.SetPaused(s.ctx, "dropped-report", true)
			testenv.Must(s.t, err)
			late.Stop()
			return func() {}
		},
		id: "ticks_dropped:dropped-report", says: []string{"has dropped", "no host was running"},
		lingers: time.Hour,
	},
	{
		process: process{name: "mistyped"},
		begin:   func(s *site) func() { return switchOn(&s.brokers["mistyped"].hasLost) },
		id:      "unknown_queue:mistyped:mial", says: []string{`20 jobs wait in queue "mial"`},
	},
	{
		process: process{name: "offline"}, interval: 5 * time.Second,
		begin: func(s *site) func() {
			s.brokers["offline"].Down()
			return s.brokers["offline"].Up
		},
		id: "broker_down:offline", says: []string{"is unavailable"},
	},
	{
		process: process{name: "crowded"},
		begin:   func(s *site) func() { return switchOn(&s.brokers["crowded"].full) },
		id:      "broker_full:crowded", quotes: "no disk space",
	},
	{
		process: process{name: "stuck", keys: "handler_timeout: 1s, retry: {max_attempts: 25, base_delay: 1h}, concurrency: 8"},
		fault: func(ctx context.Context, job *core.Job) error {
			release, _ := stuckUntil.Load(job.ID)
			<-release.(chan struct{})
			return nil
		},
		begin: func(s *site) func() {
			job, release := newJob("stuck"), make(chan struct{})
			stuckUntil.Store(job.Job.ID, release)
			testenv.Must(s.t, errors.Join(s.operator.Publishers.Publish(s.ctx, "stuck", []core.Outgoing{job})...))
			closeOnce := sync.OnceFunc(func() { close(release) })
			context.AfterFunc(s.ctx, closeOnce)
			return closeOnce
		},
		id: "process_failing:stuck", says: []string{"1 handler is stuck"},
		threshold: 10 * time.Second,
	},
	{
		// Without the store, nothing can explain an old backlog. That pair of incidents may last for almost 7 minutes.
		process: process{name: "orphan", spare: true, keys: "backlog_warning: 7m"},
		begin: func(s *site) func() {
			s.publish("orphan", "quick", 3)
			return func() { s.start("orphan") }
		},
		id: "no_worker:orphan", says: []string{"3 jobs and no live worker"},
		threshold: 2 * time.Minute,
	},
	{
		process: process{name: "paused"}, interval: 5 * time.Second,
		begin: func(s *site) func() {
			_, err := s.operator.Fleet.Pause(s.ctx, "paused")
			testenv.Must(s.t, err)
			return func() {
				_, err := s.operator.Fleet.Resume(s.ctx, "paused")
				testenv.Must(s.t, err)
			}
		},
		id: "paused:paused", says: []string{"paused on all hosts"},
	},
	{
		process: process{name: "guarded", keys: "circuit_breaker: {by: type}"}, interval: 2 * time.Second,
		fault: failWith(fmt.Errorf("HTTP 503 for %q", secret)),
		id:    "breaker_open:guarded", says: []string{`"guarded"`}, quotes: "HTTP 503",
		threshold: 10 * time.Second, lingers: 8 * time.Minute,
	},
	{
		process: process{name: "flooded", keys: "backlog_warning: 1m"},
		fault: func(ctx context.Context, _ *core.Job) error {
			wait.Sleep(ctx, 20*time.Second)
			return nil
		},
		begin: func(s *site) func() {
			s.publish("flooded", "flooded", 400)
			return func() {}
		},
		id: "old_backlog:flooded", says: []string{"ready jobs"},
		threshold: time.Minute,
	},
	{
		process: process{name: "renamed", spare: true, keys: "enabled: false"},
		begin: func(s *site) func() {
			workflows, err := s.operator.Workflows.Ready()
			testenv.Must(s.t, err)
			submit(s, workflows, "video", "renamed")
			return func() { s.start("renamed") }
		},
		id: "workflows_stalled:renamed", says: []string{"no live host runs process renamed"},
		threshold: 25 * time.Second,
	},
	{
		process: process{name: "nightly", schedule: "{every: 30s, process: nightly, type: nightly, missed: all}"}, fault: failWith(errTable),
		id: "schedule_failing:nightly", quotes: "no such table",
		threshold: 30 * time.Second, lingers: 30 * time.Second,
	},
	{
		process: process{name: "drifted", spare: true},
		begin: func(s *site) func() {
			config := strings.Replace(s.Config, "queue: drifted,", "queue: drifted, concurrency: 3,", 1)
			return s.startWith(config, "drifted").Stop
		},
		id: "config_differs:hosts", says: []string{"processes.drifted"},
		threshold: 10 * time.Minute,
	},
	{
		process: process{name: "outdated", spare: true},
		begin: func(s *site) func() {
			running := s.start("outdated").Service.Runner.Host()
			running.NoteReload(errors.New(`unknown key "concurency"`))
			return func() { running.NoteReload(nil) }
		},
		id: "config_differs:reload", says: []string{"1 host has refused a reload"}, quotes: `unknown key "concurency"`,
	},
	{
		process: process{name: "untracked"}, interval: 5 * time.Second,
		begin: func(s *site) func() { return switchOn(&s.recordsDown) },
		id:    "store_down:tracking", says: []string{"the tracking store is down"},
	},
	{
		process: process{name: "storeless", keys: "rate_limit: {limit: 100}"}, interval: 5 * time.Second,
		begin: func(s *site) func() {
			s.failStore(errRefused)
			s.recordsDown.Store(true)
			return func() {
				s.failStore(nil)
				s.recordsDown.Store(false)
			}
		},
		id: "store_down:state", says: []string{"the state store is down", "also holds the tracking store"},
		shared: true,
	},
}

// stuckUntil has a channel for each job whose handler ignores its cancellation.
var stuckUntil sync.Map

func switchOn(fault *atomic.Bool) (off func()) {
	fault.Store(true)
	return func() { fault.Store(false) }
}

func killHostOf(s *site, process string) {
	doomed := s.start(process)
	sim.Advance(time.Second)
	doomed.kill()
}

// scheduleForAbsentHost creates a schedule and a process of one name. Only the returned config has that process.
func scheduleForAbsentHost(s *site, name string) (config string) {
	config = strings.Replace(s.Config, "processes:\n", fmt.Sprintf("processes:\n  %s: {transport: other, queue: %[1]s}\n", name), 1)
	restore := s.useConfig(config)
	operator := s.OpenForTest(s.program(s.State))
	restore()
	_, err := operator.Schedules.Create(s.ctx, schedule.Schedule{Name: name, Process: name, Type: "quick", Every: 5 * time.Second})
	testenv.Must(s.t, err)
	return config
}
