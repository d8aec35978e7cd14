package web

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

func (o operation) scopes() (scopes []string) {
	for _, requirement := range o.Security {
		scopes = append(scopes, requirement["token"]...)
	}
	return scopes
}

// aimedAt returns the operation's route for the things that Fill has made.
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
	s := webtest.TenantsSite(t)
	var published []string
	for id, op := range operationsOf(s.Client) {
		if op.scopes() == nil {
			t.Errorf("%s states no scope: add its route to internal/web/rest/rules.go", id)
		}
		route := op.aimedAt("none", "none")
		if id == "stream-events" {
			route += "?job=none"
		}
		for _, scope := range []string{"publish", "read", "operate", "signal"} {
			status := s.As(scope).Status(route, "")
			if status == 401 || slices.Contains(op.scopes(), scope) == (status == 403) {
				t.Errorf("%s has the scopes %v, and answers %s with %d", route, op.scopes(), scope, status)
			}
		}
		if s.Status(route, "") == 403 || (op.NeedsAll && s.As("one").Status(route, "") != 403) {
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
	s := webtest.TenantsSite(t)
	shop := s.As("publish")
	events := shop.Events("/api/v1/events?job=mine")
	shop.Call("POST /api/v1/jobs", `{"id":"mine","process":"play","type":"mail","delay_ms":3600000}`, 201)
	shop.Expect("GET /api/v1/jobs/mine", "", `{"state":"delayed"}`)
	shop.Call("POST /api/v1/jobs/mine/cancel", "", 204)
	shop.Expect("GET /api/v1/jobs/mine/wait", "", `{"state":"discarded"}`)
	if events()["event"] == "" {
		t.Error("the job has no event")
	}
	shop.Call("GET /api/v1/events", "", 403)
	shop.Call("GET /api/v1/events?job=&process=play", "", 403)
	shop.Call("GET /kue/job/mine", "", 200)
	s.Call("GET /kue/job/1", "", 200)
	shop.Call("GET /kue/job/1", "", 404)
	shop.Call("GET /kue/jobs/0..9", "", 403)
}

func TestATokenForSomeProcessesSeesNoOther(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	events := s.As("two").Events("/api/v1/events")
	s.Fill("zebra", "zebra")
	s.Fill("play", "own")
	s.Call("PUT /api/v1/fleet/processes/zebra/concurrency", `{"concurrency":3}`, 200)
	s.Call("POST /api/v1/jobs", `{"id":"last","process":"second","type":"mail"}`, 201)
	for data := ""; !strings.Contains(data, `"last"`); data = events()["data"] {
		if strings.Contains(data, "zebra") {
			t.Errorf("event %s", data)
		}
	}
	for id, op := range operationsOf(s.Client) {
		if op.method != "get" || op.NeedsAll || id == "stream-events" {
			continue
		}
		for _, name := range []string{"one", "two"} {
			c, route, body := s.As(name), op.aimedAt("play", "own"), ""
			switch {
			case id == "stream-stats":
				body = c.Events(op.path)()["data"]
			case name == "two" && c.Status(route, "") == 400:
				body = c.Call(route+"?process=play", "", 200)
			default:
				body = c.Call(route, "", 200)
			}
			if strings.Contains(body, "zebra") {
				t.Errorf("%s shows token %s another process. Filter it in internal/web/rest/narrow.go: %s", route, name, body)
			}
		}
	}
	one, two := s.As("one"), s.As("two")
	one.Expect("GET /api/v1/job-counts", "", `{"dead":1}`)
	one.Expect("GET /api/v1/stats", "", `{"processes":[{"process":"play"}]}`)
	one.Expect("GET /api/v1/hosts", "", `{"hosts":[{"processes":[{"process":"play"}]}],"overrides":[]}`)
	one.Expect("GET /api/v1/info", "", `{"access":{"token":"one","scopes":["publish","operate"],"processes":["play"]}}`)
	one.Call("GET /api/v1/jobs?process=play&process=zebra", "", 403)
	one.Expect("GET /api/v1/jobs?q=zebra-late", "", `{"items":[]}`)
	two.Expect("GET /api/v1/jobs/last/wait", "", `{"state":"complete"}`)
	two.Call("POST /api/v1/jobs", `{"id":"gone","process":"play","type":"mail","meta":{"removeOnComplete":true}}`, 201)
	two.Expect("GET /api/v1/jobs/gone/wait", "", `{"state":"complete"}`)
	two.Expect("GET /api/v1/jobs/gone/wait", "", `{"state":"complete"}`)
	for _, request := range [][2]string{
		{"POST /api/v1/jobs", `{"type":"mail"}`},
		{"POST /api/v1/workflows", `{"steps":{"a":{"type":"mail"}}}`},
		{"POST /api/v1/workflows", `{"steps":{"a":{"type":"mail","process":"none"}}}`},
		{"POST /api/v1/workflows/own-flow/steps", `{"parent":"a","steps":{"c":{"type":"mail"}}}`},
		{"GET /api/v1/schedules/none", ""},
		{"POST /api/v1/schedules/none/run", ""},
	} {
		response := two.Send(request[0], request[1])
		body := two.Read(response)
		if response.StatusCode < 400 || strings.Contains(body, "zebra") {
			t.Errorf("%v: %s", request, body)
		}
	}
}

func TestATokenForSomeProcessesChangesNoOther(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	s.Fill("zebra", "zebra")
	s.Fill("play", "own")
	s.Call("POST /api/v1/jobs", `{"id":"shared","process":"zebra","type":"mail","delay_ms":3600000}`, 201)
	s.Call("POST /api/v1/jobs", `{"id":"shared","process":"play","type":"mail","delay_ms":3600000}`, 201)
	snapshot := func() (all string) {
		for _, path := range []string{"jobs?process=zebra", "processes/zebra/dead-letters", "schedules?process=zebra&source=runtime"} {
			all += s.Call("GET /api/v1/"+path, "", 200)
		}
		return all
	}
	before := snapshot()
	stepID := webtest.Decode[struct{ Steps []object }](t, s.Call("GET /api/v1/workflows/zebra-flow/steps?name=a", "", 200)).Steps[0]["job_id"]
	operations := operationsOf(s.Client)
	bodies := map[string]string{"edit-job": `{"payload":{}}`}
	for _, step := range walk {
		bodies[step.operation] = step.body
	}
	for _, name := range []string{"one", "two"} {
		c := s.As(name)
		for _, id := range slices.Sorted(maps.Keys(operations)) {
			op := operations[id]
			if !strings.Contains(op.path, "{") {
				continue
			}
			status := c.Status(op.aimedAt("zebra", "zebra"), bodies[id])
			if status != 403 && status != 404 {
				t.Errorf("%s answers token %s with %d", op.aimedAt("zebra", "zebra"), name, status)
			}
		}
		for _, request := range [][2]string{
			{"POST /api/v1/jobs", `{"type":"a","process":"zebra"}`},
			{"POST /api/v1/jobs/batch", `{"jobs":[{"type":"a","process":"play"},{"type":"a","process":"zebra"}]}`},
			{"POST /api/v1/jobs", webtest.Encode(object{"type": "a", "process": "play", "id": stepID})},
			{"POST /api/v1/jobs/shared/cancel?process=zebra", ""},
			{"POST /api/v1/job-actions/cancel", `{"process":"zebra"}`},
			{"POST /api/v1/job-actions/retry", `{"process":"zebra"}`},
			{"POST /api/v1/job-actions/remove", `{"process":"zebra"}`},
			{"POST " + webtest.DeadPath + "/replay", `{"all":true,"to":"zebra"}`},
			{"POST " + webtest.DeadPath + "/own-dead/replay", `{"payload":{},"to":"zebra"}`},
			{"POST /api/v1/schedules", `{"name":"new","cron":"@daily","type":"a","process":"zebra"}`},
			{"PUT /api/v1/schedules/own-yearly", `{"cron":"@daily","type":"a","process":"zebra"}`},
			{"POST /api/v1/workflows", `{"steps":{"a":{"type":"a","process":"play"},"b":{"type":"a","process":"zebra"}}}`},
			{"POST /api/v1/workflows/own-flow/steps", `{"parent":"a","steps":{"c":{"type":"a","process":"zebra"}}}`},
			{"POST /api/v1/workflows/own-flow/retry", `{"process":"zebra","old_process":"play"}`},
			{"POST /kue/job?process=zebra", `{"type":"a"}`},
		} {
			c.Call(request[0], request[1], 403)
		}
		for _, route := range []string{"GET /kue/job/1", "GET /kue/job/zebra-late/log", "DELETE /kue/job/2", "POST /kue/inactive/zebra-late", "DELETE /api/v1/jobs/-?id=zebra-late"} {
			c.Call(route, "", 404)
		}
		c.Call(fmt.Sprintf("PUT /api/v1/jobs/%s/result", stepID), `{"result":1}`, 404)
		c.Call("POST /api/v1/workflows", `{"id":"zebra-flow","steps":{"a":{"type":"a","process":"play"}}}`, 409)
		c.Expect("POST /api/v1/job-actions/remove", `{"process":"play","ids":["zebra-late"]}`, `{"done":0}`)
	}
	one := s.As("one")
	one.Call("POST /api/v1/jobs/shared/cancel", "", 204)
	s.Expect("GET /api/v1/workflows/zebra-flow", "", `{"state":"running"}`)
	one.Call("POST /api/v1/job-actions/remove", `{}`, 400)
	one.Call("POST /api/v1/job-actions/remove", `{"all":true}`, 200)
	one.Expect("GET /api/v1/jobs", "", `{"items":[]}`)
	one.Call("POST /api/v1/jobs", `{"type":"mail"}`, 201)
	one.Call("POST /kue/job", `{"type":"mail"}`, 200)
	after := snapshot()
	if after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

func TestCancellingAJobLetsItsNamesakeInAnotherProcessRun(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	for _, process := range []string{"zebra", "play"} {
		s.Call("POST /api/v1/processes/"+process+"/stop", "", 200)
		s.Call("POST /api/v1/jobs", `{"id":"shared","type":"mail","process":"`+process+`"}`, 201)
	}
	s.As("two").Call("DELETE /api/v1/jobs/shared", "", 204)
	s.Call("POST /api/v1/processes/zebra/start", "", 200)
	s.Await("/api/v1/jobs/shared", `{"process":"zebra","state":"complete"}`)
}

func TestAJobThatHasMovedAwayIsOutOfReach(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	s.Fill("play", "own")
	s.Call("POST "+webtest.DeadPath+"/replay", `{"all":true,"to":"zebra"}`, 200)
	s.Await("/api/v1/jobs/own-dead?process=zebra", `{"state":"complete"}`)
	s.Call("POST /api/v1/processes/play/stop", "", 200)
	s.Call("POST /api/v1/processes/zebra/stop", "", 200)
	e2e.CLI{Lab: s.Lab, Binary: e2e.Stock}.Command("move", "--from=play", "--to=zebra")
	s.Expect("GET /api/v1/jobs/own-late", "", `{"process":"zebra"}`)
	one := s.As("one")
	one.Call("GET /api/v1/jobs/own-late", "", 404)
	one.Call("POST /api/v1/jobs/own-late/cancel", "", 404)
	one.Status("POST /api/v1/job-actions/cancel", `{"ids":["own-late"]}`)
	one.Status("POST /api/v1/job-actions/remove", `{"all":true}`)
	s.Expect("GET /api/v1/jobs/own-late", "", `{"state":"delayed"}`)
	s.Expect("GET /api/v1/jobs/own-dead?process=zebra", "", `{"state":"complete"}`)
}
