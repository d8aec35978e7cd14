package web

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

const openAPIRoute = "GET /api/v1/openapi.json"

type operation struct {
	method, path string
	OperationID  string
	Security     []map[string][]string
	NeedsAll     bool `json:"x-needs-all-processes"`
	Responses    map[string]struct{ Content object }
}

// route fills in the path parameters.
func (o operation) route(name, id string) string {
	if strings.HasSuffix(o.path, "{name}/limits") {
		o.path += "?key={id}"
	}
	return strings.ToUpper(o.method) + " " + strings.NewReplacer("{name}", name, "{id}", id).Replace(o.path)
}

// operationsOf returns the operations of the OpenAPI document by id.
func operationsOf(c webtest.Client) map[string]operation {
	all := map[string]operation{}
	for path, methods := range webtest.Decode[struct {
		Paths map[string]map[string]operation
	}](c.T, c.Call(openAPIRoute, "", 200)).Paths {
		for method, op := range methods {
			op.method, op.path = method, path
			all[op.OperationID] = op
		}
	}
	return all
}

// walk calls every operation once. want is JSON that the response must include.
var walk = []struct{ operation, id, body, want string }{
	{"silence-incident", "", `{"id":"jobs_dead:play:mail","for_ms":60000}`, `{"kind":"jobs_dead"}`},
	{"create-job", "", `{"id":"new","type":"sms","delay_ms":3600000}`, `{"id":"new","process":"play"}`},
	{"set-job-priority", "new", `{"priority":-15}`, ""},
	{"reschedule-job", "new", `{"delay_ms":7200000}`, ""},
	{"set-job-progress", "new", `{"done":1,"total":4}`, ""},
	{"add-job-log", "new", `{"text":"hello"}`, ""},
	{"set-job-result", "new", `{"result":[1]}`, ""},
	{"get-job", "new", "", `{"priority":-15,"progress":{"percent":25},"result":[1]}`},
	{"get-job-logs", "new", "", `[{"text":"hello"}]`},
	{"set-job-state", "new", `{"state":"discarded"}`, ""},
	{"count-jobs", "", "", `{"discarded":1,"dead":2}`},
	{"list-job-types", "", "", `["mail","sms"]`},
	{"cancel-job", "new", "", ""},
	{"delete-job", "new", "", ""},
	{"list-jobs", "", "", `{"items":[{"id":"b"},{"id":"a"}]}`},
	{"wait-for-job", "a", "", `{"state":"dead"}`},
	{"create-jobs", "", `{"jobs":[{"id":"c","type":"sms"}]}`, `{"items":[{"id":"c","process":"play"}]}`},
	{"retry-job", "a", "", ""},
	{"list-dead-letters", "", "", `{"items":[{"id":"b"}]}`},
	{"get-dead-letter", "b", "", `{"id":"b"}`},
	{"replay-dead-letters", "", `{"since":"1h","dry_run":true}`, `{"count":1}`},
	{"list-failures", "", "", `{"groups":[{"type":"mail","cause":"no"}],"tracking":true}`},
	{"purge-dead-letters", "", `{"type":"m*","dry_run":true}`, `{"count":1}`},
	{"edit-dead-letter", "b", `{"payload":{}}`, `{"count":1}`},
	{"list-schedules", "", "", `{"items":[{"name":"leap"}]}`},
	{"create-schedule", "", `{"name":"yearly","cron":"@yearly","type":"sms"}`, `{"source":"runtime"}`},
	{"save-schedule", "", `{"cron":"0 0 29 2 *","type":"sms"}`, `{"cron":"0 0 29 2 *"}`},
	{"pause-schedule", "", "", `{"paused":true}`},
	{"resume-schedule", "", "", `{"paused":false}`},
	{"get-schedule", "", "", `{"name":"yearly"}`},
	{"run-schedule", "", "", `{}`},
	{"delete-schedule", "", "", ""},
	{"open-breaker", "", `{"key":"fax","for_ms":60000,"note":"n"}`, `{"key":"fax","state":"open","cause":"operator"}`},
	{"list-breakers", "", "", `{"items":[{"key":"fax","detail":"n"}],"processes":[{"process":"play","by":"type"}]}`},
	{"close-breaker", "", `{"key":"fax"}`, `{"state":"recovering"}`},
	{"retry-jobs", "", `{"type":"none"}`, `{"done":0}`},
	{"cancel-jobs", "", `{"type":"none"}`, `{"done":0}`},
	{"remove-jobs", "", `{"type":"none"}`, `{"done":0}`},
	{"erase", "", `{"where":["payload.customerId=0"]}`, `{"jobs":0}`},
	{"empty-queue", "", `{"dry_run":true}`, `{"failed":0}`},
	{"submit-workflow", "", `{"id":"w","steps":{"a":{"type":"sms","payload":{"steps":1}}}}`, `{"id":"w","created":true}`},
	{"add-workflow-steps", "w", `{"parent":"a","steps":{"b":{"type":"sms"}}}`, `{"counts":{"total":2}}`},
	{"get-workflow", "w", "", `{"state":"running"}`},
	{"list-workflow-steps", "w", "", `{"steps":[{"name":"a"},{"name":"b","added_by":"a"}]}`},
	{"get-workflow-graph", "w", "", `{"edges":[{"added":true}]}`},
	{"cancel-workflow", "w", `{"force":true}`, `{"id":"w"}`},
	{"wait-for-workflow", "w", "", `{"state":"cancelled"}`},
	{"list-workflows", "", "", `{"workflows":[{"id":"w"}]}`},
	{"retry-workflow", "w", "", `{"state":"running"}`},
	{"cancel-workflow", "w", `{"force":true}`, `{"state":"cancelled"}`},
	{"delete-workflow", "w", "", `{"state":"cancelled"}`},
	{"submit-workflow", "", `{"id":"s","steps":{"a":{"signal":{"timeout_ms":60000}},"b":{"type":"sms","needs":["a"]}}}`, `{"id":"s"}`},
	{"signal-workflow-step", "s", `{"step":"a","result":1}`, `{"state":"succeeded"}`},
	{"list-workflow-steps", "s", "", `{"steps":[{"signal":true},{"name":"b"}]}`},
	{"get-history", "", "", `{"range":"1h"}`},
	{"list-audit-entries", "", "", `{"shared":true}`},
	{"get-info", "", "", `{"tracking":true,"read_only":false}`},
	{"get-status", "", "", `{"unchecked":[]}`},
	{"get-stats", "", "", `{"processes":[{"dead":0}]}`},
	{"stream-stats", "", "", `{"processes":[{"dead":0}]}`},
	{"stream-events", "", "", `{"process":"play"}`},
	{"list-handlers", "", "", `[{"type":"*","kind":"go","processes":["play"]}]`},
	{"list-transports", "", "", `[{"name":"redis"}]`},
	{"list-processes", "", "", `[{"process":"play"}]`},
	{"get-process", "", "", `{"queue":"play"}`},
	{"set-key-limit", "sms", `{"concurrency":300,"rate":6,"per_seconds":60}`, ""},
	{"list-limits", "", "", `{"items":[{"kind":"concurrency","keys":[{"key":"sms","limit":300}]},{"kind":"rate","keys":[{"limit":6,"per_seconds":60}]}]}`},
	{"reset-key-limit", "sms", "", ""},
	{"pause-fleet", "", "", `{"process":"play","paused":true}`},
	{"set-fleet-concurrency", "", `{"concurrency":3}`, `{"paused":true,"concurrency":3}`},
	{"list-hosts", "", "", `{"overrides":[{"process":"play","paused":true,"concurrency":3}]}`},
	{"reset-fleet-concurrency", "", "", `{"paused":true,"concurrency":null}`},
	{"resume-fleet", "", "", `{"paused":false}`},
	{"pause-process", "", "", `{"paused":true}`},
	{"resume-process", "", "", `{"paused":false}`},
	{"stop-process", "", "", `{"state":"stopped"}`},
	{"start-process", "", "", `{"process":"play"}`},
	{"restart-process", "", "", `{"process":"play"}`},
}

func TestServerMatchesItsOpenAPIDocument(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, webtest.WithTracking+webtest.WithSchedule)
	lab.Edit("queue: play", "queue: play, circuit_breaker: {by: type, failures: 100}, "+
		"concurrency_limit: {limit: 100, by: type}, rate_limit: {limit: 1000, by: type}")
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(chat.Close)
	lab.Append("\nnotify: {url: '" + chat.URL + "'}\n")
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	events := s.Events("/api/v1/events")
	s.RunToDeadLetter("a")
	s.RunToDeadLetter("b")
	// A request for the status would leave its sample of the queues in the server's cache.
	e2e.Eventually(t, time.Minute, "the deaths are reported", func() bool {
		_, stdout, _ := lab.Run(e2e.Stock, "status")
		return strings.Contains(stdout, "died")
	})
	firstEvent := events()["id"]
	s.Expect(openAPIRoute, "", `{"servers":[{"url":"`+webtest.Prefix+`"}]}`)
	schemas := jsonschema.NewCompiler()
	testenv.Must(t, schemas.AddResource("openapi.json", webtest.Decode[any](t, s.Call(openAPIRoute, "", 200))))
	pointer := strings.NewReplacer("/", "~1").Replace

	operations := operationsOf(s.Client)
	untested := maps.Clone(operations)
	delete(untested, "edit-job") // It has no response body, and needs the ordered queue of TestHeldJobIsEditedInItsPlace.
	for _, step := range walk {
		op, name := operations[step.operation], "play"
		delete(untested, step.operation)
		if strings.HasSuffix(step.operation, "-schedule") {
			name = "yearly"
		}
		if step.operation == "add-workflow-steps" {
			s.Await("/api/v1/workflows/w", `{"counts":{"running":1}}`)
		}
		response := s.Send(op.route(name, step.id), step.body)
		kind, body := response.Header.Get("Content-Type"), ""
		if kind == "text/event-stream" {
			body = s.Events(op.path, "Last-Event-ID", firstEvent)()["data"]
		} else {
			body = s.Read(response)
		}
		documented, ok := op.Responses[fmt.Sprint(response.StatusCode)]
		if !ok {
			t.Fatalf("%s: undocumented status %d: %s", step.operation, response.StatusCode, body)
		}
		if body == "" && documented.Content == nil {
			continue
		}
		schema, err := schemas.Compile(fmt.Sprintf("openapi.json#/paths/%s/%s/responses/%d/content/%s/schema", pointer(op.path), op.method, response.StatusCode, pointer(kind)))
		testenv.Must(t, err)
		got := webtest.Decode[any](t, body)
		if err := schema.Validate(got); err != nil || !webtest.Includes(got, webtest.Decode[any](t, step.want)) {
			t.Errorf("%s: got %s, want %s; schema error: %v", step.operation, body, step.want, err)
		}
	}
	for id := range untested {
		t.Errorf("operation %s is not in walk", id)
	}
}

func TestAccessRulesCoverEveryRoute(t *testing.T) {
	t.Parallel()
	open := webtest.NewSite(t)
	locked := webtest.StartSite(t, open.Lab, admin.HandlerOptions{Token: "secret", ReadOnly: true})
	routes := []string{openAPIRoute, "GET /kue/stats", "GET /kue/jobs/0..1", "POST /kue/job", "PUT /kue/job", "DELETE /kue/job/1"}
	for _, op := range operationsOf(open.Client) {
		routes = append(routes, op.route("play", "1"))
	}
	for _, route := range routes {
		locked.Call(route, "", 401, "Authorization", "")
		locked.Call(route, "", 401, "Authorization", "Bearer wrong")
		open.Call(route, "", 401, "Authorization", "")
		if !strings.HasPrefix(route, "GET") {
			locked.Call(route, "", 403)
			open.Call(route, "", 403, "Sec-Fetch-Site", "cross-site")
			open.Call(route, "", 403, "Origin", "http://other.example")
		}
	}
	locked.Expect("GET /api/v1/info", "", `{"read_only":true}`)
	page := locked.Send("GET ", "", "Authorization", "") // redirects to the trailing slash
	if !strings.Contains(locked.Read(page), "app.js") || !strings.Contains(page.Header.Get("Content-Security-Policy"), "default-src 'none'") {
		t.Errorf("the login page has status %d and headers %v", page.StatusCode, page.Header)
	}
}

func TestMountedHandlerNeedsATokenUnlessItsServerAuthenticates(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, "")
	for opts, want := range map[admin.HandlerOptions]int{{}: 401, {ReadOnly: true}: 401, {Token: "secret"}: 401, {ExternalAuth: true}: 200} {
		recorder := httptest.NewRecorder()
		request := httptest.NewRequest("GET", "http://localhost"+webtest.Prefix+"/api/v1/info", nil)
		webtest.StartSite(t, lab, opts).Server.Config.Handler.ServeHTTP(recorder, request)
		if recorder.Code != want {
			t.Errorf("%+v: got %d, want %d", opts, recorder.Code, want)
		}
	}
}
