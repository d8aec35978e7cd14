package web

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/processes/admin"
)

// tenantsConfig has the word zebra in every name that belongs to the process zebra. Each token's
// secret is its name with "-secret".
const tenantsConfig = `
transports: {redis: {url: %[1]q}, zebrabus: {url: %[1]q}}
defaults: {priority: levels, shutdown_timeout: 10ms, retry: {base_delay: 1h, max_delay: 1h}, concurrency_limit: {limit: 5}}
processes:
  play: {transport: redis, queue: play}
  second: {transport: redis, queue: second}
  zebra: {transport: zebrabus, queue: zebra}
tracking: {transport: redis}
state: {transport: redis}
schedules:
  mine: {cron: "0 0 29 2 *", process: play, type: mail}
  zebra-nightly: {cron: "0 0 29 2 *", process: zebra, type: zebra.feed}
admin:
  token: main-secret
  tokens:
    publish: {token: publish-secret, scopes: [publish]}
    read: {token: read-secret, scopes: [read]}
    operate: {token: operate-secret, scopes: [operate]}
    signal: {token: signal-secret, scopes: [signal]}
    approver: {token: approver-secret, scopes: [read, signal]}
    one: {token: one-secret, scopes: [publish, operate], processes: [play]}
    two: {token: two-secret, scopes: [publish, operate], processes: [second, play]}
`

func tenantsSite(t *testing.T) *site {
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(fmt.Sprintf(tenantsConfig, lab.Server.URL()))
	s := startSite(t, lab, admin.HandlerOptions{})
	s.token = "main-secret"
	return s
}

func (c client) as(name string) client {
	c.token = name + "-secret"
	return c
}

// status does not read the body, which may be a stream.
func (c client) status(route, body string) int {
	c.t.Helper()
	response := c.send(route, body)
	must(c.t, response.Body.Close())
	return response.StatusCode
}

// fill gives a process a dead job, a delayed job, a waiting workflow and a run-time schedule.
func (s *site) fill(process, name string) {
	s.call("POST /api/v1/jobs", encode(object{"process": process, "id": name + "-dead", "type": name + ".a", "payload": script{Fail: name}}), 201)
	s.call("POST /api/v1/jobs", encode(object{"process": process, "id": name + "-late", "type": name + ".b", "delay_ms": 3_600_000}), 201)
	s.call("POST /api/v1/workflows", encode(object{"id": name + "-flow", "steps": object{
		"a": object{"process": process, "type": name + ".c", "delay_ms": 3_600_000}, "b": object{"process": "play", "type": "mail", "needs": []string{"a"}},
	}}), 201)
	s.call("POST /api/v1/schedules", encode(object{"name": name + "-yearly", "cron": "@yearly", "process": process, "type": name + ".d"}), 201)
	s.await("/api/v1/processes/"+process+"/dead-letters", `{"items":[{"id":"`+name+`-dead"}]}`)
	s.awaitState(name+"-dead", "dead")
}

func (o operation) scopes() (scopes []string) {
	for _, requirement := range o.Security {
		scopes = append(scopes, requirement["token"]...)
	}
	return scopes
}

// aimedAt returns the operation's route for the things that fill has made.
func (o operation) aimedAt(process, name string) string {
	id := name + "-late"
	switch {
	case strings.Contains(o.path, "/workflows"):
		id = name + "-flow"
	case strings.Contains(o.path, "/dead-letters"):
		id = name + "-dead"
	case strings.Contains(o.path, "/schedules"):
		process = name + "-yearly"
	}
	if strings.HasSuffix(o.path, "/wait") {
		return o.route(process, id) + "?timeout_ms=1"
	}
	return o.route(process, id)
}

func TestEveryRouteAgainstEveryScope(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	var published []string
	for id, op := range s.operations() {
		if op.scopes() == nil {
			t.Errorf("%s states no scope: add its route to internal/web/rest/rules.go", id)
		}
		route := op.aimedAt("none", "none")
		if id == "stream-events" {
			route += "?job=none"
		}
		for _, scope := range []string{"publish", "read", "operate", "signal"} {
			status := s.as(scope).status(route, "")
			if status == 401 || slices.Contains(op.scopes(), scope) == (status == 403) {
				t.Errorf("%s has the scopes %v, and answers %s with %d", route, op.scopes(), scope, status)
			}
		}
		if s.status(route, "") == 403 || (op.NeedsAll && s.as("one").status(route, "") != 403) {
			t.Errorf("%s refuses admin.token, or accepts a token for some processes against its documentation", route)
		}
		if slices.Contains(op.scopes(), "publish") {
			published = append(published, id)
		}
	}
	slices.Sort(published)
	const want = "add-workflow-steps cancel-job cancel-workflow create-job create-jobs get-info get-job get-job-logs get-workflow " +
		"get-workflow-graph list-workflow-steps stream-events submit-workflow wait-for-job wait-for-workflow"
	if strings.Join(published, " ") != want {
		t.Errorf("the scope publish allows %v", published)
	}
}

func TestPublishFollowsAndCancelsButCannotList(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	shop := s.as("publish")
	events := shop.events("/api/v1/events?job=mine")
	shop.call("POST /api/v1/jobs", `{"id":"mine","process":"play","type":"mail","delay_ms":3600000}`, 201)
	shop.expect("GET /api/v1/jobs/mine", "", `{"state":"delayed"}`)
	shop.call("POST /api/v1/jobs/mine/cancel", "", 204)
	shop.expect("GET /api/v1/jobs/mine/wait", "", `{"state":"discarded"}`)
	if events()["event"] == "" {
		t.Error("the job has no event")
	}
	shop.call("GET /api/v1/events", "", 403)
	shop.call("GET /api/v1/events?job=&process=play", "", 403)
	shop.call("GET /kue/job/mine", "", 200)
	s.call("GET /kue/job/1", "", 200)
	shop.call("GET /kue/job/1", "", 404)
	shop.call("GET /kue/jobs/0..9", "", 403)
}

func TestATokenForSomeProcessesSeesNoOther(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	events := s.as("two").events("/api/v1/events")
	s.fill("zebra", "zebra")
	s.fill("play", "own")
	s.call("PUT /api/v1/fleet/processes/zebra/concurrency", `{"concurrency":3}`, 200)
	s.call("POST /api/v1/jobs", `{"id":"last","process":"second","type":"mail"}`, 201)
	for data := ""; !strings.Contains(data, `"last"`); data = events()["data"] {
		if strings.Contains(data, "zebra") {
			t.Errorf("event %s", data)
		}
	}
	for id, op := range s.operations() {
		if op.method != "get" || op.NeedsAll || id == "stream-events" {
			continue
		}
		for _, name := range []string{"one", "two"} {
			c, route, body := s.as(name), op.aimedAt("play", "own"), ""
			switch {
			case id == "stream-stats":
				body = c.events(op.path)()["data"]
			case name == "two" && c.status(route, "") == 400:
				body = c.call(route+"?process=play", "", 200)
			default:
				body = c.call(route, "", 200)
			}
			if strings.Contains(body, "zebra") {
				t.Errorf("%s shows token %s another process. Filter it in internal/web/rest/narrow.go: %s", route, name, body)
			}
		}
	}
	one, two := s.as("one"), s.as("two")
	one.expect("GET /api/v1/job-counts", "", `{"dead":1}`)
	one.expect("GET /api/v1/stats", "", `{"processes":[{"process":"play"}]}`)
	one.expect("GET /api/v1/hosts", "", `{"hosts":[{"processes":[{"process":"play"}]}],"overrides":[]}`)
	one.expect("GET /api/v1/info", "", `{"access":{"token":"one","scopes":["publish","operate"],"processes":["play"]}}`)
	one.call("GET /api/v1/jobs?process=play&process=zebra", "", 403)
	one.expect("GET /api/v1/jobs?q=zebra-late", "", `{"items":[]}`)
	two.expect("GET /api/v1/jobs/last/wait", "", `{"state":"complete"}`)
	two.call("POST /api/v1/jobs", `{"id":"gone","process":"play","type":"mail","meta":{"removeOnComplete":true}}`, 201)
	two.expect("GET /api/v1/jobs/gone/wait", "", `{"state":"complete"}`)
	two.expect("GET /api/v1/jobs/gone/wait", "", `{"state":"complete"}`)
	for _, request := range [][2]string{
		{"POST /api/v1/jobs", `{"type":"mail"}`},
		{"POST /api/v1/workflows", `{"steps":{"a":{"type":"mail"}}}`},
		{"POST /api/v1/workflows", `{"steps":{"a":{"type":"mail","process":"none"}}}`},
		{"POST /api/v1/workflows/own-flow/steps", `{"parent":"a","steps":{"c":{"type":"mail"}}}`},
		{"GET /api/v1/schedules/none", ""},
		{"POST /api/v1/schedules/none/run", ""},
	} {
		response := two.send(request[0], request[1])
		body := two.read(response)
		if response.StatusCode < 400 || strings.Contains(body, "zebra") {
			t.Errorf("%v: %s", request, body)
		}
	}
}

func TestATokenForSomeProcessesChangesNoOther(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	s.fill("zebra", "zebra")
	s.fill("play", "own")
	s.call("POST /api/v1/jobs", `{"id":"shared","process":"zebra","type":"mail","delay_ms":3600000}`, 201)
	s.call("POST /api/v1/jobs", `{"id":"shared","process":"play","type":"mail","delay_ms":3600000}`, 201)
	snapshot := func() (all string) {
		for _, path := range []string{"jobs?process=zebra", "processes/zebra/dead-letters", "schedules?process=zebra&source=runtime"} {
			all += s.call("GET /api/v1/"+path, "", 200)
		}
		return all
	}
	before := snapshot()
	stepID := decode[struct{ Steps []object }](t, s.call("GET /api/v1/workflows/zebra-flow/steps?name=a", "", 200)).Steps[0]["job_id"]
	operations := s.operations()
	bodies := map[string]string{}
	for _, step := range walk {
		bodies[step.operation] = step.body
	}
	for _, name := range []string{"one", "two"} {
		c := s.as(name)
		for _, id := range slices.Sorted(maps.Keys(operations)) {
			op := operations[id]
			if !strings.Contains(op.path, "{") {
				continue
			}
			status := c.status(op.aimedAt("zebra", "zebra"), bodies[id])
			if status != 403 && status != 404 {
				t.Errorf("%s answers token %s with %d", op.aimedAt("zebra", "zebra"), name, status)
			}
		}
		for _, request := range [][2]string{
			{"POST /api/v1/jobs", `{"type":"a","process":"zebra"}`},
			{"POST /api/v1/jobs/batch", `{"jobs":[{"type":"a","process":"play"},{"type":"a","process":"zebra"}]}`},
			{"POST /api/v1/jobs", encode(object{"type": "a", "process": "play", "id": stepID})},
			{"POST /api/v1/jobs/shared/cancel?process=zebra", ""},
			{"POST /api/v1/job-actions/cancel", `{"process":"zebra"}`},
			{"POST /api/v1/job-actions/retry", `{"process":"zebra"}`},
			{"POST /api/v1/job-actions/remove", `{"process":"zebra"}`},
			{"POST " + deadPath + "/replay", `{"all":true,"to":"zebra"}`},
			{"POST " + deadPath + "/own-dead/replay", `{"payload":{},"to":"zebra"}`},
			{"POST /api/v1/schedules", `{"name":"new","cron":"@daily","type":"a","process":"zebra"}`},
			{"PUT /api/v1/schedules/own-yearly", `{"cron":"@daily","type":"a","process":"zebra"}`},
			{"POST /api/v1/workflows", `{"steps":{"a":{"type":"a","process":"play"},"b":{"type":"a","process":"zebra"}}}`},
			{"POST /api/v1/workflows/own-flow/steps", `{"parent":"a","steps":{"c":{"type":"a","process":"zebra"}}}`},
			{"POST /api/v1/workflows/own-flow/retry", `{"process":"zebra","old_process":"play"}`},
			{"POST /kue/job?process=zebra", `{"type":"a"}`},
		} {
			c.call(request[0], request[1], 403)
		}
		for _, route := range []string{"GET /kue/job/1", "GET /kue/job/zebra-late/log", "DELETE /kue/job/2", "POST /kue/inactive/zebra-late", "DELETE /api/v1/jobs/-?id=zebra-late"} {
			c.call(route, "", 404)
		}
		c.call(fmt.Sprintf("PUT /api/v1/jobs/%s/result", stepID), `{"result":1}`, 404)
		c.call("POST /api/v1/workflows", `{"id":"zebra-flow","steps":{"a":{"type":"a","process":"play"}}}`, 409)
		c.expect("POST /api/v1/job-actions/remove", `{"process":"play","ids":["zebra-late"]}`, `{"done":0}`)
	}
	one := s.as("one")
	one.call("POST /api/v1/jobs/shared/cancel", "", 204)
	s.expect("GET /api/v1/workflows/zebra-flow", "", `{"state":"running"}`)
	one.call("POST /api/v1/job-actions/remove", `{}`, 400)
	one.call("POST /api/v1/job-actions/remove", `{"all":true}`, 200)
	one.expect("GET /api/v1/jobs", "", `{"items":[]}`)
	one.call("POST /api/v1/jobs", `{"type":"mail"}`, 201)
	one.call("POST /kue/job", `{"type":"mail"}`, 200)
	after := snapshot()
	if after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

func TestCancellingAJobLetsItsNamesakeInAnotherProcessRun(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	for _, process := range []string{"zebra", "play"} {
		s.call("POST /api/v1/processes/"+process+"/stop", "", 200)
		s.call("POST /api/v1/jobs", `{"id":"shared","type":"mail","process":"`+process+`"}`, 201)
	}
	s.as("two").call("DELETE /api/v1/jobs/shared", "", 204)
	s.call("POST /api/v1/processes/zebra/start", "", 200)
	s.await("/api/v1/jobs/shared", `{"process":"zebra","state":"complete"}`)
}

func TestAJobThatHasMovedAwayIsOutOfReach(t *testing.T) {
	t.Parallel()
	s := tenantsSite(t)
	s.fill("play", "own")
	s.call("POST "+deadPath+"/replay", `{"all":true,"to":"zebra"}`, 200)
	s.await("/api/v1/jobs/own-dead?process=zebra", `{"state":"complete"}`)
	s.call("POST /api/v1/processes/play/stop", "", 200)
	s.call("POST /api/v1/processes/zebra/stop", "", 200)
	e2e.CLI{Lab: s.lab, Binary: e2e.Stock}.Command("move", "--from=play", "--to=zebra")
	s.expect("GET /api/v1/jobs/own-late", "", `{"process":"zebra"}`)
	one := s.as("one")
	one.call("GET /api/v1/jobs/own-late", "", 404)
	one.call("POST /api/v1/jobs/own-late/cancel", "", 404)
	one.status("POST /api/v1/job-actions/cancel", `{"ids":["own-late"]}`)
	one.status("POST /api/v1/job-actions/remove", `{"all":true}`)
	s.expect("GET /api/v1/jobs/own-late", "", `{"state":"delayed"}`)
	s.expect("GET /api/v1/jobs/own-dead?process=zebra", "", `{"state":"complete"}`)
}
