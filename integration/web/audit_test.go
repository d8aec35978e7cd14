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
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/processes/admin"
)

func TestEveryChangingRouteIsAudited(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	routes := map[string]string{
		"POST /kue/job": "create-job", "PUT /kue/job/none/state/inactive": "set-job-state", "PUT /kue/job/none/priority/0": "set-job-priority",
		"DELETE /kue/job/none": "delete-job", "POST /kue/inactive/none": "retry-job",
	}
	for id, op := range operationsOf(s.Client) {
		if op.method != "get" {
			routes[op.aimedAt("none", "none")] = id
		}
	}
	for route, action := range routes {
		s.Status(route, "")
		if route == "POST /kue/job" || route == "POST /api/v1/jobs" { // the later one is part of a sum
			s.Await("/api/v1/audit?q=create-job&kind=traffic&limit=1", `{"items":[{"outcome":"failed"}]}`)
			continue
		}
		s.AwaitNewest("", `{"action":"`+action+`","outcome":"failed","count":0,"caller":{"via":"rest","token":"admin.token","address":"127.0.0.1"}}`)
	}
}

func TestEntriesTellWhoDidWhat(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	s.Fill("play", "own")
	oncall := s.As("operate")
	oncall.Call("POST /api/v1/jobs/own-late/cancel", "", 204, "X-Consumer-Origin", "http://x", "X-Forwarded-For", "192.0.2.7")
	s.AwaitNewest("change", `{"action":"cancel-job","target":{"id":"own-late"},"count":1,"outcome":"ok",
		"caller":{"via":"dashboard","token":"operate","address":"127.0.0.1","forwarded_for":"192.0.2.7"}}`)
	oncall.Call("POST /api/v1/job-actions/remove", `{"ids":["own-late","none"],"process":"play"}`, 200)
	const removal = `{"action":"remove-jobs","target":{"ids":"own-late, none","process":"play"},"count":1,"skipped":1,"outcome":"ok"}`
	s.AwaitNewest("change", removal)
	oncall.Call("POST "+webtest.DeadPath+"/purge", `{"all":true,"dry_run":true}`, 200)
	s.AwaitNewest("change", removal)
	oncall.Call("POST "+webtest.DeadPath+"/own-dead/replay", `{"payload":{"card":"hunter2"}}`, 200)
	s.AwaitNewest("change", `{"action":"edit-dead-letter","target":{"id":"own-dead","process":"play"},"count":1}`)
	oncall.Call("PUT /api/v1/schedules/new", `{"cron":"@daily","process":"play","type":"a","payload":["hunter2"],"meta":{"k":"hunter2"}}`, 200)
	s.AwaitNewest("change", `{"action":"save-schedule","target":{"name":"new","cron":"@daily"}}`)
	oncall.Call("PUT /api/v1/schedules/new", `{"cron":"@daily","process":"play","type":"a","meta":{"priority":"hunter2"}}`, 400)
	oncall.Call("DELETE /api/v1/workflows/own-flow", "", 409)
	s.AwaitNewest("change", `{"action":"delete-workflow","target":{"id":"own-flow"},"count":0,"outcome":"failed"}`)

	shop := s.As("publish")
	shop.Call("POST /api/v1/jobs/batch", `{"jobs":[{"type":"a","process":"play","payload":["hunter2"]},{"type":"a","process":"second"}]}`, 200)
	s.AwaitNewest("traffic", `{"action":"create-jobs","caller":{"token":"publish"},"target":{"process":"play, second"},"count":2}`)
	shop.Call("POST /api/v1/workflows/own-flow/cancel", "", 200)
	s.AwaitNewest("traffic", `{"action":"cancel-workflow","target":{"id":"own-flow"}}`)
	shop.Call("GET /api/v1/jobs", "", 403)
	s.AwaitNewest("refused", `{"action":"list-jobs","caller":{"token":"publish"},"error":"token publish may not do this: it needs the scope read"}`)
	s.As("hunter2").Call("GET /api/v1/jobs?q=hunter2", "", 401)
	s.AwaitNewest("refused", `{"action":"authenticate","caller":{"token":null,"address":"127.0.0.1"},"target":{"route":"GET /api/v1/jobs"}}`)
	all := s.Call("GET /api/v1/audit?limit=1000", "", 200)
	if strings.Contains(all, "hunter2") || strings.Contains(all, "-secret") {
		t.Errorf("a payload or a secret is in %s", all)
	}
}

func TestMiddlewareNamesTheUser(t *testing.T) {
	t.Parallel()
	s := webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{ExternalAuth: true})
	request := httptest.NewRequestWithContext(admin.WithUser(t.Context(), "user-7"), http.MethodPost, webtest.Prefix+"/api/v1/processes/play/pause", nil)
	s.Server.Config.Handler.ServeHTTP(httptest.NewRecorder(), request)
	s.Expect("GET /api/v1/audit", "", `{"shared":false,"items":[{"caller":{"user":"user-7","token":null},"target":{"process":"play"}}]}`)
}

func TestCommandsAreAudited(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	s.Fill("play", "own")
	cli := e2e.CLI{Lab: s.Lab, Binary: e2e.Stock}
	me, err := user.Current()
	testenv.Must(t, err)
	machine, err := os.Hostname()
	testenv.Must(t, err)

	code, stdout, stderr := s.Lab.Run(e2e.Stock, "jobs", "cancel", "own-late", "none")
	if code != 1 || stdout != "cancelled own-late\n" || !strings.Contains(stderr, `"msg":"audit.change"`) {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
	s.AwaitNewest("change", `{"action":"jobs cancel","target":{"args":"own-late, none"},"count":1,"outcome":"failed",
		"caller":`+webtest.Encode(object{"via": "cli", "user": me.Username, "address": machine})+`}`)
	cli.Command("dlq", "purge", "--process=play", "--type=own.*")
	const purge = `{"action":"dlq purge","target":{"process":"play","type":"own.*"},"count":1,"outcome":"ok"}`
	s.AwaitNewest("change", purge)
	cli.Command("dlq", "purge", "--process=play", "--dry-run")
	cli.Command("jobs", "ls")
	s.Lab.Run(e2e.Stock, "empty", "--process=play") // lacks --yes
	s.AwaitNewest("change", purge)
	cli.Command("schedules", "update", "own-yearly", `--payload=["hunter2"]`, "--meta=k=hunter2")

	listed := cli.Command("audit")
	if strings.Contains(listed, "hunter2") || !strings.Contains(listed, "schedules update") || !strings.Contains(listed, "process=play type=own.*") {
		t.Errorf("the audit command prints:\n%s", listed)
	}
}

func TestAStoppedCommandIsAudited(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	bodies := make([]string, 1000) // enough for minutes at the rate below
	for i := range bodies {
		bodies[i] = e2e.Envelope(fmt.Sprint(i), "mail", "{}")
	}
	s.Lab.Broker.PushDead(t, "play", bodies)
	for signal, outcome := range map[syscall.Signal]string{syscall.SIGINT: "interrupted", syscall.SIGKILL: "started"} {
		rate := fmt.Sprint(int(signal))
		program := s.Lab.Start(e2e.Stock, nil, "dlq", "purge", "--process=play", "--yes", "--rate="+rate)
		s.AwaitNewest("change", `{"outcome":"started","target":{"rate":"`+rate+`"}}`)
		program.Signal(signal)
		program.Wait(webtest.Patience)
		s.AwaitNewest("change", `{"action":"dlq purge","outcome":"`+outcome+`"}`)
	}
}

func TestACommandThatIsStoppedByForceIsLogged(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "")
	lab.Server.Pause()
	defer lab.Server.Resume()
	program := lab.Start(e2e.Stock, nil, "dlq", "purge", "--process=play", "--yes")
	e2e.Eventually(t, webtest.Patience, "the purge has started", func() bool { return strings.Contains(program.Stderr.String(), `"outcome":"started"`) })
	program.Signal(syscall.SIGINT)
	program.Signal(syscall.SIGTERM)
	program.Wait(webtest.Patience)
	if strings.Count(program.Stderr.String(), "audit.change") != 2 {
		t.Errorf("the log lacks the end of the purge:\n%s", program.Stderr.String())
	}
}

func TestActionsGoOnWithoutTheStateStore(t *testing.T) {
	t.Parallel()
	store := testredis.Start(t)
	lab := webtest.RedisLab(t, "\nstate: {transport: store}\n")
	lab.Edit("transports: {", fmt.Sprintf("transports: {store: {url: %q}, ", store.URL()))
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	store.Pause()
	s.Call("POST /api/v1/processes/play/empty", "{}", 200)
	page := webtest.Decode[object](t, s.Call("GET /api/v1/audit", "", 200))
	if page["error"] == nil || !webtest.Includes(page, webtest.Decode[any](t, `{"items":[{"action":"empty-queue","outcome":"ok"}]}`)) {
		t.Errorf("during the outage: %v", page)
	}
	code, _, stderr := lab.Run(e2e.Stock, "dlq", "purge", "--process=play", "--yes")
	if code != 0 || !strings.Contains(stderr, `"outcome":"ok"`) || !strings.Contains(stderr, "audit.not_stored") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	store.Resume()
	e2e.Eventually(t, webtest.Patience, "the entry is stored", func() bool {
		_, stdout, _ := lab.Run(e2e.Stock, "audit", "--search=empty-queue", "-o", "json")
		return strings.Contains(stdout, `"outcome": "ok"`)
	})

	testenv.Must(t, store.Client().ConfigSet(t.Context(), "maxmemory", "1").Err())
	e2e.CLI{Lab: lab, Binary: e2e.Stock}.Command("pause", "--process=play")
	s.AwaitNewest("change", `{"action":"pause","outcome":"ok"}`)
}

func TestAReloadRemovesOneToken(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "admin: {listen: '127.0.0.1:0', token: main-secret, tokens: {a: {token: a-secret, scopes: [read]}, b: {token: b-secret, scopes: [read]}}}\n")
	program := lab.Start(e2e.Stock, nil, "serve")
	c := webtest.Local(t, program.AdminAddr())
	removed, kept := c.As("a").Send("GET /api/v1/stats/stream", ""), c.As("b").Events("/api/v1/stats/stream")
	lab.Edit("a: {token: a-secret, scopes: [read]}, ", "")
	program.Signal(syscall.SIGHUP)
	c.Read(removed)
	c.As("a").Call("GET /api/v1/info", "", 401)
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
