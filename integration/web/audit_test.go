package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/user"
	"strings"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/processes/admin"
)

// awaitNewest waits until the newest entry of a kind includes the JSON in want.
func (c client) awaitNewest(kind, want string) {
	c.t.Helper()
	c.await("/api/v1/audit?limit=1&kind="+kind, `{"items":[`+want+`]}`)
}

func TestEveryChangingRouteIsAudited(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	routes := map[string]string{
		"POST /kue/job": "create-job", "PUT /kue/job/none/state/inactive": "set-job-state", "PUT /kue/job/none/priority/0": "set-job-priority",
		"DELETE /kue/job/none": "delete-job", "POST /kue/inactive/none": "retry-job",
	}
	for id, op := range s.operations() {
		if op.method != "get" {
			routes[op.aimedAt("none", "none")] = id
		}
	}
	for route, action := range routes {
		s.status(route, "")
		if route == "POST /kue/job" || route == "POST /api/v1/jobs" { // the later one is part of a sum
			s.await("/api/v1/audit?q=create-job&kind=traffic&limit=1", `{"items":[{"outcome":"failed"}]}`)
			continue
		}
		s.awaitNewest("", `{"action":"`+action+`","outcome":"failed","count":0,"caller":{"via":"rest","token":"admin.token","address":"127.0.0.1"}}`)
	}
}

func TestEntriesTellWhoDidWhat(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	s.fill("play", "own")
	oncall := s.as("operate")
	oncall.call("POST /api/v1/jobs/own-late/cancel", "", 204, "X-Consumer-Origin", "http://x", "X-Forwarded-For", "192.0.2.7")
	s.awaitNewest("change", `{"action":"cancel-job","target":{"id":"own-late"},"count":1,"outcome":"ok",
		"caller":{"via":"dashboard","token":"operate","address":"127.0.0.1","forwarded_for":"192.0.2.7"}}`)
	oncall.call("POST /api/v1/job-actions/remove", `{"ids":["own-late","none"],"process":"play"}`, 200)
	const removal = `{"action":"remove-jobs","target":{"ids":"own-late, none","process":"play"},"count":1,"skipped":1,"outcome":"ok"}`
	s.awaitNewest("change", removal)
	oncall.call("POST "+deadPath+"/purge", `{"all":true,"dry_run":true}`, 200)
	s.awaitNewest("change", removal)
	oncall.call("POST "+deadPath+"/own-dead/replay", `{"payload":{"card":"hunter2"}}`, 200)
	s.awaitNewest("change", `{"action":"edit-dead-letter","target":{"id":"own-dead","process":"play"},"count":1}`)
	oncall.call("PUT /api/v1/schedules/new", `{"cron":"@daily","process":"play","type":"a","payload":["hunter2"],"meta":{"k":"hunter2"}}`, 200)
	s.awaitNewest("change", `{"action":"save-schedule","target":{"name":"new","cron":"@daily"}}`)
	oncall.call("PUT /api/v1/schedules/new", `{"cron":"@daily","process":"play","type":"a","meta":{"priority":"hunter2"}}`, 400)
	oncall.call("DELETE /api/v1/workflows/own-flow", "", 409)
	s.awaitNewest("change", `{"action":"delete-workflow","target":{"id":"own-flow"},"count":0,"outcome":"failed"}`)

	shop := s.as("publish")
	shop.call("POST /api/v1/jobs/batch", `{"jobs":[{"type":"a","process":"play","payload":["hunter2"]},{"type":"a","process":"second"}]}`, 200)
	s.awaitNewest("traffic", `{"action":"create-jobs","caller":{"token":"publish"},"target":{"process":"play, second"},"count":2}`)
	shop.call("POST /api/v1/workflows/own-flow/cancel", "", 200)
	s.awaitNewest("traffic", `{"action":"cancel-workflow","target":{"id":"own-flow"}}`)
	shop.call("GET /api/v1/jobs", "", 403)
	s.awaitNewest("refused", `{"action":"list-jobs","caller":{"token":"publish"},"error":"token publish may not do this: it needs the scope read"}`)
	s.as("hunter2").call("GET /api/v1/jobs?q=hunter2", "", 401)
	s.awaitNewest("refused", `{"action":"authenticate","caller":{"token":null,"address":"127.0.0.1"},"target":{"route":"GET /api/v1/jobs"}}`)
	all := s.call("GET /api/v1/audit?limit=1000", "", 200)
	if strings.Contains(all, "hunter2") || strings.Contains(all, "-secret") {
		t.Errorf("a payload or a secret is in %s", all)
	}
}

func TestMiddlewareNamesTheUser(t *testing.T) {
	t.Parallel()
	s := startSite(t, redisLab(t, ""), admin.HandlerOptions{ExternalAuth: true})
	request := httptest.NewRequestWithContext(admin.WithUser(t.Context(), "user-7"), http.MethodPost, prefix+"/api/v1/processes/play/pause", nil)
	s.server.Config.Handler.ServeHTTP(httptest.NewRecorder(), request)
	s.expect("GET /api/v1/audit", "", `{"shared":false,"items":[{"caller":{"user":"user-7","token":null},"target":{"process":"play"}}]}`)
}

func TestCommandsAreAudited(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	s.fill("play", "own")
	cli := e2e.CLI{Lab: s.lab, Binary: e2e.Stock}
	me, err := user.Current()
	must(t, err)
	machine, err := os.Hostname()
	must(t, err)

	code, stdout, stderr := s.lab.Run(e2e.Stock, "jobs", "cancel", "own-late", "none")
	if code != 1 || stdout != "cancelled own-late\n" || !strings.Contains(stderr, `"msg":"audit.change"`) {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
	s.awaitNewest("change", `{"action":"jobs cancel","target":{"args":"own-late, none"},"count":1,"outcome":"failed",
		"caller":`+encode(object{"via": "cli", "user": me.Username, "address": machine})+`}`)
	cli.Command("dlq", "purge", "--process=play", "--type=own.*")
	const purge = `{"action":"dlq purge","target":{"process":"play","type":"own.*"},"count":1,"outcome":"ok"}`
	s.awaitNewest("change", purge)
	cli.Command("dlq", "purge", "--process=play", "--dry-run")
	cli.Command("jobs", "ls")
	s.lab.Run(e2e.Stock, "empty", "--process=play") // lacks --yes
	s.awaitNewest("change", purge)
	cli.Command("schedules", "update", "own-yearly", `--payload=["hunter2"]`, "--meta=k=hunter2")

	listed := cli.Command("audit")
	if strings.Contains(listed, "hunter2") || !strings.Contains(listed, "schedules update") || !strings.Contains(listed, "process=play type=own.*") {
		t.Errorf("the audit command prints:\n%s", listed)
	}
}

func TestAStoppedCommandIsAudited(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	bodies := make([]string, 1000) // enough for minutes at the rate below
	for i := range bodies {
		bodies[i] = e2e.Envelope(fmt.Sprint(i), "mail", "{}")
	}
	s.lab.Broker.PushDead(t, "play", bodies)
	for signal, outcome := range map[syscall.Signal]string{syscall.SIGINT: "interrupted", syscall.SIGKILL: "started"} {
		rate := fmt.Sprint(int(signal))
		program := s.lab.Start(e2e.Stock, nil, "dlq", "purge", "--process=play", "--yes", "--rate="+rate)
		s.awaitNewest("change", `{"outcome":"started","target":{"rate":"`+rate+`"}}`)
		program.Signal(signal)
		program.Wait(patience)
		s.awaitNewest("change", `{"action":"dlq purge","outcome":"`+outcome+`"}`)
	}
}

func TestACommandThatIsStoppedByForceIsLogged(t *testing.T) {
	t.Parallel()
	lab := redisLab(t, "")
	lab.Server.Pause()
	defer lab.Server.Resume()
	program := lab.Start(e2e.Stock, nil, "dlq", "purge", "--process=play", "--yes")
	e2e.Eventually(t, patience, "the purge has started", func() bool { return strings.Contains(program.Stderr.String(), `"outcome":"started"`) })
	program.Signal(syscall.SIGINT)
	program.Signal(syscall.SIGTERM)
	program.Wait(patience)
	if strings.Count(program.Stderr.String(), "audit.change") != 2 {
		t.Errorf("the log lacks the end of the purge:\n%s", program.Stderr.String())
	}
}

func TestActionsGoOnWithoutTheStateStore(t *testing.T) {
	t.Parallel()
	store := testredis.Start(t)
	lab := redisLab(t, "\nstate: {transport: store}\n")
	lab.Edit("transports: {", fmt.Sprintf("transports: {store: {url: %q}, ", store.URL()))
	s := startSite(t, lab, admin.HandlerOptions{})
	store.Pause()
	s.call("POST /api/v1/processes/play/empty", "{}", 200)
	page := decode[object](t, s.call("GET /api/v1/audit", "", 200))
	if page["error"] == nil || !includes(page, decode[any](t, `{"items":[{"action":"empty-queue","outcome":"ok"}]}`)) {
		t.Errorf("during the outage: %v", page)
	}
	code, _, stderr := lab.Run(e2e.Stock, "dlq", "purge", "--process=play", "--yes")
	if code != 0 || !strings.Contains(stderr, `"outcome":"ok"`) || !strings.Contains(stderr, "audit.not_stored") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	store.Resume()
	e2e.Eventually(t, patience, "the entry is stored", func() bool {
		_, stdout, _ := lab.Run(e2e.Stock, "audit", "--search=empty-queue", "-o", "json")
		return strings.Contains(stdout, `"outcome": "ok"`)
	})

	must(t, store.Client().ConfigSet(t.Context(), "maxmemory", "1").Err())
	e2e.CLI{Lab: lab, Binary: e2e.Stock}.Command("pause", "--process=play")
	s.awaitNewest("change", `{"action":"pause","outcome":"ok"}`)
}

func TestAReloadRemovesOneToken(t *testing.T) {
	t.Parallel()
	lab := redisLab(t, "admin: {listen: '127.0.0.1:0', token: main-secret, tokens: {a: {token: a-secret, scopes: [read]}, b: {token: b-secret, scopes: [read]}}}\n")
	program := lab.Start(e2e.Stock, nil, "serve")
	c := client{t: t, base: "http://" + program.AdminAddr()}
	removed, kept := c.as("a").send("GET /api/v1/stats/stream", ""), c.as("b").events("/api/v1/stats/stream")
	lab.Edit("a: {token: a-secret, scopes: [read]}, ", "")
	program.Signal(syscall.SIGHUP)
	c.read(removed)
	c.as("a").call("GET /api/v1/info", "", 401)
	for range 3 {
		kept()
	}
	lab.Edit("127.0.0.1:0", program.AdminAddr())
	listed := e2e.CLI{Lab: lab, Binary: e2e.Stock}.Command("audit", "--kind=all") // asks the server, which has no state store
	if !strings.Contains(listed, "the token is not known") {
		t.Errorf("the audit command prints:\n%s", listed)
	}
	interrupt(t, program)
}
