package workflows

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// patience is for what hosts do within a minute on an idle machine.
const patience = 2 * time.Minute

// site is one process with a store, as an operator sees it.
type site struct {
	e2e.CLI
	process string
}

func newSite(t *testing.T, process, config string) site {
	l := e2e.NewBareLab(t, nil)
	l.Configure(config)
	return site{e2e.CLI{Lab: l, Binary: e2e.Worker}, process}
}

func newRabbitSite(t *testing.T, options string) (site, *testrabbit.Vhost) {
	rabbit := e2e.NewRabbitMQ(t, testrabbit.V3, "quorum")
	vhost := rabbit.Server.Vhost(t)
	return newSite(t, "job-amqp", fmt.Sprintf(`
transports: {store: {url: %q}, rabbit: {url: %q}}
state: {transport: store}
tracking: {transport: store}
processes:
  job-amqp: {transport: rabbit, queue: jobs, delay_tiers: [1s], amqp: {queue_type: quorum%s}}
`, testredis.Start(t).URL(), vhost.URL, options)), vhost
}

// submit submits a chain of steps.
func (s site) submit(id, jobType string, names ...string) {
	s.T.Helper()
	text, needs := "id: "+id+"\nsteps:\n", ""
	for _, name := range names {
		text += fmt.Sprintf("  %s: {process: %s, type: %s, needs: [%s]}\n", name, s.process, jobType, needs)
		needs = name
	}
	file := filepath.Join(s.T.TempDir(), "workflow.yaml")
	testenv.Must(s.T, os.WriteFile(file, []byte(text), 0o600))
	s.Command("workflows", "submit", file)
}

func (s site) status(id string) (status consumer.WorkflowStatus) {
	s.T.Helper()
	s.Decode(&status, "workflows", "show", id)
	return status
}

// await polls slowly, because each check starts a program.
func (s site) await(what string, ok func() bool) {
	s.T.Helper()
	e2e.Eventually(s.T, patience, what, func() bool {
		time.Sleep(500 * time.Millisecond)
		return ok()
	})
}

func (s site) awaitState(id string, want consumer.WorkflowState) (status consumer.WorkflowStatus) {
	s.T.Helper()
	s.await(id+" is "+string(want), func() bool {
		status = s.status(id)
		return status.State == want
	})
	return status
}

func (s site) wantOutput(want string, args ...string) {
	s.T.Helper()
	if _, stdout, stderr := s.Run(s.Binary, args...); !strings.Contains(stdout+stderr, want) {
		s.T.Errorf("%v does not print %q:\n%s%s", args, want, stdout, stderr)
	}
}

func TestWorkflowFinishesAfterRabbitMQPurgesItsQueue(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s, vhost := newRabbitSite(t, "")
	s.submit("emptied", "play.job", "a", "b")
	s.Command("empty", "--process=job-amqp", "--yes")
	if status := s.status("emptied"); status.State != consumer.WorkflowFailed || !strings.Contains(status.Error, "emptied") {
		t.Errorf("got %+v", status)
	}

	s.submit("purged", "play.job", "a", "b")
	vhost.Server.Ctl(t, "purge_queue", "-p", vhost.Name, "jobs")
	host := s.Start(s.Binary, nil, "run", "--process=job-amqp")
	s.awaitState("purged", consumer.WorkflowSucceeded)
	if runs := len(s.ReadLedger()); runs != 2 || len(host.Entries("workflow.step_lost")) != 1 {
		t.Errorf("%d runs:\n%s", runs, host.Stderr.Tail())
	}
}

func TestJobsThatRabbitMQExpiresEndTheirWorkflowAndFreeTheirKey(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s, _ := newRabbitSite(t, ", arguments: {x-message-ttl: 500}")
	publish := func() string {
		return s.Command("publish", "--process=job-amqp", "--type=play.job", "--meta=uniqueKey=k", "--meta=uniqueUntil=finished")
	}
	first := publish()
	s.submit("w", "play.job", "a", "b")
	s.await("both jobs are dead letters", func() bool {
		var letters []any
		s.Decode(&letters, "dlq", "ls", "--process=job-amqp")
		return len(letters) == 2
	})
	s.Work()
	if status := s.awaitState("w", consumer.WorkflowFailed); !strings.Contains(status.Error, "expired") {
		t.Errorf("got %+v", status)
	}
	s.await("the key is free", func() bool { return publish() != first })
}

func TestRenamedProcessIsReportedAndReassigned(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSite(t, "old", fmt.Sprintf(`
transports: {redis: {url: %q}}
state: {transport: redis}
admin: {listen: "127.0.0.1:0"}
processes:
  old: {transport: redis, queue: jobs}
`, testredis.Start(t).URL()))
	s.submit("w", "play.job", "a", "b")
	s.Command("schedules", "create", "tick", "--every=1s", "--process=old", "--type=play.job")
	s.Edit("  old:", "  new:")
	host := s.Work()
	s.await("the workflow and the schedule are stalled", func() bool {
		return s.status("w").StalledProcess == "old" && len(host.Entries("workflow.stalled")) > 0 && len(host.Entries("schedule.stalled")) > 0
	})
	s.await("the metric counts it", func() bool {
		_, page := e2e.Get(host.AdminAddr(), "/metrics")
		return regexp.MustCompile(`(?m)^consumer_workflows_stalled\S* 1$`).MatchString(page)
	})
	s.wantOutput("no live host runs process old", "workflows", "ls", "--state=stalled")
	s.wantOutput("reassign --from=old", "workflows", "show", "w")
	for _, command := range []string{"hosts", "doctor"} {
		s.wantOutput("1 workflow is stalled, because no live host runs process old", command)
		s.wantOutput("run-time schedules are overdue", command)
	}

	s.wantOutput("reassigned 1 workflow and 1 schedule from old to new", "reassign", "--from=old", "--to=new")
	s.awaitState("w", consumer.WorkflowSucceeded)
	s.await("the schedule goes on", func() bool { return strings.Contains(strings.Join(s.RunIDs(), " "), "sched_tick") })
	s.wantOutput("would delete 1 workflow", "workflows", "rm", "--state=succeeded", "--dry-run")
	s.wantOutput("add --yes", "workflows", "rm", "--state=succeeded")
	s.wantOutput("deleted 1 workflow", "workflows", "rm", "w")
	s.wantOutput(`no workflow has the id "w"`, "workflows", "rm", "w")
}

func TestFinishedWorkflowsGiveWayInAFullStore(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSite(t, "play", fmt.Sprintf(`
transports: {redis: {url: %q}}
state: {transport: redis}
processes:
  play: {transport: redis, queue: jobs}
handlers:
  large: {exec: {command: [printf, '{"status":"SUCCESS","result":"%%0200000d"}\n', '0']}}
`, testredis.Start(t, "--maxmemory", "16mb").URL()))
	host := s.Work()
	const workflows = 40 // their results take 32 MB
	for i := range workflows {
		id := fmt.Sprint("w", i)
		s.submit(id, "large", "a", "b", "c", "d")
		s.awaitState(id, consumer.WorkflowSucceeded)
	}
	s.Publish()
	s.wantOutput("no workflow has the id", "workflows", "show", "w0")
	if len(host.Entries("workflows.evicting")) == 0 {
		t.Errorf("no warning:\n%s", host.Stderr.Tail())
	}
}

func TestSubmitSaysWhenItsWorkflowStalls(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSite(t, "p", fmt.Sprintf("transports: {redis: {url: %q}}\nstate: {transport: redis}\nprocesses: {p: {transport: redis, queue: p}}\n", testredis.Start(t).URL()))
	file := filepath.Join(t.TempDir(), "workflow.yaml")
	testenv.Must(t, os.WriteFile(file, []byte("id: import-7\nsteps: {a: {process: p, type: t}}\n"), 0o600))
	waiting := s.Lab.Start(e2e.Worker, nil, "workflows", "submit", file, "--wait")
	e2e.Eventually(t, patience, "the command reports the stall", func() bool {
		return strings.Contains(waiting.Stderr.String(), "workflow import-7 is stalled: no host is running")
	})
	for text, want := range map[string]bool{"PORT": true, "export": false} {
		_, listed, _ := s.Lab.Run(e2e.Worker, "workflows", "ls", "--search="+text)
		if strings.Contains(listed, "import-7") != want {
			t.Errorf("the search for %s lists %s", text, listed)
		}
	}
}

func TestReplayKeepsTheDeadLetterOfAStepThatWouldNotRun(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	s := newSite(t, "p", fmt.Sprintf(`
transports: {redis: {url: %q}}
state: {transport: redis}
tracking: {transport: redis}
processes: {p: {transport: redis, unregistered: dead, queue: p}}
`, testredis.Start(t).URL()))
	host := s.Work()
	for _, id := range []string{"removed", "kept"} {
		s.submit(id, "unknown", "a")
		s.awaitState(id, consumer.WorkflowFailed)
	}
	host.Stop(patience)
	// With this config, the removal leaves the record and the dead letter of the step, as an expiry would.
	whole := s.ReadConfig()
	s.Edit("tracking: {transport: redis}", "", "{p: ", "{other: ", "queue: p}", "queue: other}")
	s.Command("workflows", "rm", "removed")
	s.Configure(whole)
	const reason = `step "a" of workflow "removed" would not run, because the workflow is no longer stored`
	code, stdout, stderr := s.Run(s.Binary, "dlq", "replay", "--process=p", "--yes")
	if code != 1 || !strings.Contains(stdout+stderr, "1 job replayed") || !strings.Contains(stderr, reason) {
		t.Errorf("the replay exits with %d:\n%s%s", code, stdout, stderr)
	}
	s.wantOutput(reason, "jobs", "retry", "--state=dead", "--yes")
	var letters []struct{ ID string }
	s.Decode(&letters, "dlq", "ls", "--process=p")
	if len(letters) != 1 {
		t.Fatalf("the dead letters are %v", letters)
	}
	s.wantOutput(reason, "jobs", "retry", letters[0].ID)
}
