package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/processes/admin"
)

// reachConfig has a process without types, which could run the handlers of payroll.
const reachConfig = `
transports: {redis: {url: %q}}
defaults: {unregistered: dead, shutdown_timeout: 10ms, retry: {base_delay: 1h, max_delay: 1h}}
processes:
  play: {transport: redis, queue: play}
  mail: {transport: redis, queue: mail, types: ["mail.*", payroll.slip]}
  payroll: {transport: redis, queue: payroll, types: ["payroll.*"]}
tracking: {transport: redis}
state: {transport: redis}
schedules:
  often: {every: 1s, process: mail, type: mail.digest, payload: {say: classified}}
admin:
  token: main-secret
  tokens:
    shop: {token: shop-secret, scopes: [publish], processes: [play, mail]}
    blog: {token: blog-secret, scopes: [publish]}
    team: {token: team-secret, scopes: [publish, operate], processes: [play, mail]}
    orders: {token: orders-secret, scopes: [publish, operate], types: ["order.*"]}
`

func reachSite(t *testing.T) *webtest.Site {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(fmt.Sprintf(reachConfig, lab.Server.URL()))
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Token = "main-secret"
	return s
}

// publishesOf returns a request for each route that describes a job with the given JSON members.
func publishesOf(members string) map[string]string {
	return map[string]string{
		"POST /api/v1/jobs":                 `{` + members + `}`,
		"POST /api/v1/jobs/batch":           `{"jobs":[{` + members + `}]}`,
		"POST /api/v1/workflows":            `{"steps":{"a":{` + members + `}}}`,
		"POST /api/v1/workflows/open/steps": `{"parent":"a","steps":{"b":{` + members + `}}}`,
		"POST /api/v1/schedules":            `{"name":"new","cron":"@yearly",` + members + `}`,
		"PUT /api/v1/schedules/saved":       `{"cron":"@yearly",` + members + `}`,
	}
}

// openWorkflow submits the workflow to which publishesOf adds a step.
func openWorkflow(s *webtest.Site) {
	s.Call("POST /api/v1/workflows", `{"id":"open","steps":{"a":{"type":"order.paid","process":"play","payload":{"steps":1}}}}`, 201)
}

func TestATokenCannotRunTheHandlerOfAnotherProcess(t *testing.T) {
	s := reachSite(t)
	openWorkflow(s)
	team := s.As("team")
	for route, body := range publishesOf(`"type":"payroll.transfer","process":"play"`) {
		if answer := team.Call(route, body, 403); !strings.Contains(answer, "belongs to another process") {
			t.Errorf("%s: %s", route, answer)
		}
	}
	team.Call("POST /kue/job?process=play", `{"type":"payroll.transfer"}`, 403)
	s.As("shop").Call("POST /api/v1/jobs", `{"type":"payroll.transfer"}`, 403)

	s.Call("POST /api/v1/jobs", `{"id":"stray","type":"payroll.transfer","process":"mail"}`, 201)
	s.Await("/api/v1/processes/mail/dead-letters", `{"items":[{"id":"stray"}]}`)
	team.Call("POST /api/v1/processes/mail/dead-letters/replay", `{"all":true,"to":"play"}`, 403)
	team.Call("POST /api/v1/processes/mail/dead-letters/stray/replay", `{"payload":{},"to":"play"}`, 403)

	team.Call("POST /api/v1/jobs", `{"type":"payroll.slip","process":"mail"}`, 201)
	team.Call("POST /api/v1/jobs", `{"type":"mail.send","process":"play"}`, 201)
	s.As("blog").Call("POST /api/v1/jobs", `{"type":"payroll.transfer","process":"play"}`, 201)
}

func TestATokenForSomeTypesReachesNoOther(t *testing.T) {
	s := reachSite(t)
	openWorkflow(s)
	s.Fill("play", "other")
	orders := s.As("orders")
	for route, body := range publishesOf(`"type":"refund","process":"play"`) {
		orders.Call(route, body, 403)
	}
	orders.Call("POST /kue/job?process=play", `{"type":"refund"}`, 403)
	orders.Call("POST /api/v1/jobs", `{"id":"other-late","type":"order.paid","process":"play"}`, 409)

	bodies := map[string]string{}
	for _, step := range walk {
		bodies[step.operation] = step.body
	}
	for id, op := range operationsOf(s.Client) {
		if id == "get-info" || (op.method == "POST" && !strings.Contains(op.path, "{")) {
			continue
		}
		route := op.aimedAt("play", "other")
		if status := orders.Status(route, bodies[id]); status != 403 && status != 404 {
			t.Errorf("%s answers %d", route, status)
		}
	}
	orders.Call("GET /api/v1/jobs/other-dead/wait", "", 404)
	other := webtest.Decode[struct{ Seq int64 }](t, s.Call("GET /api/v1/jobs/other-dead", "", 200))
	orders.Call(fmt.Sprint("GET /kue/job/", other.Seq), "", 404)
	orders.Call("DELETE /kue/job/other-late", "", 404)
	orders.Call("POST /api/v1/job-actions/cancel", `{"all":true}`, 403)

	orders.Call("POST /api/v1/jobs", `{"id":"own","type":"order.paid","process":"play","delay_ms":3600000}`, 201)
	orders.Call("POST /api/v1/jobs/own/retry", "", 204)
	orders.Expect("GET /api/v1/jobs/own/wait", "", `{"state":"complete"}`)
	orders.Call("GET /api/v1/workflows/open", "", 200)
	orders.Call("PUT /api/v1/schedules/own", `{"cron":"@yearly","type":"order.sum","process":"play"}`, 200)
	orders.Expect("GET /api/v1/info", "", `{"access":{"types":["order.*"]}}`)
}

func TestCallersCannotSetTheMetaThatConsumerTrusts(t *testing.T) {
	s := reachSite(t)
	openWorkflow(s)
	const forged = `"schedule":"forged","scheduledAt":1,"workflowId":"forged","workflowRev":1,"crashes":7,"lastError":"forged","uniqueOwner":"forged","publishedBy":"forged"`
	for route, body := range publishesOf(`"type":"order.forged","process":"play","meta":{"tenant":"kept",` + forged + `}`) {
		status := 201
		if strings.HasPrefix(route, "PUT") || strings.HasSuffix(route, "/steps") || strings.HasSuffix(route, "/batch") {
			status = 200
		}
		if answer := s.As("team").Call(route, body, status); strings.Contains(answer, `:"forged"`) {
			t.Errorf("%s: %s", route, answer)
		}
	}
	// The added step waits for its parent, and the schedules for their time.
	const jobs = "/api/v1/jobs?type=order.forged&state=complete"
	s.Await(jobs, `{"items":[{},{},{}]}`)
	if answer := s.Call("GET "+jobs, "", 200); strings.Contains(answer, `:"forged"`) || strings.Count(answer, `"tenant":"kept"`) < 3 {
		t.Errorf("the jobs are %s", answer)
	}

	const own = `{"schedule":"weekly","workflowId":"onboarding"}`
	s.As("shop").Call("POST /api/v1/jobs", `{"id":"own","type":"a","process":"play","meta":`+own+`}`, 201)
	s.Await("/api/v1/jobs/own", `{"meta":`+own+`}`)
}

func TestAPublishTokenCannotReadOrSuppressATick(t *testing.T) {
	s := reachSite(t)
	const ticks = "/api/v1/jobs?process=mail&state=complete&limit=1"
	s.Await(ticks, `{"items":[{"type":"mail.digest"}]}`)
	tick := webtest.Decode[struct{ Items []struct{ ID string } }](t, s.Call("GET "+ticks, "", 200)).Items[0].ID
	const future = "sched_often_20990101T000000Z"
	for _, name := range []string{"shop", "blog"} {
		c := s.As(name)
		for _, route := range []string{"GET /api/v1/jobs/%s", "GET /api/v1/jobs/%s/wait", "GET /api/v1/jobs/%s/logs", "GET /kue/job/%s", "POST /api/v1/jobs/%s/cancel"} {
			c.Call(fmt.Sprintf(route, tick), "", 404)
		}
		for _, id := range []string{tick, future} {
			c.Call("POST /api/v1/jobs", webtest.Encode(object{"id": id, "type": "mail.a", "process": "mail"}), 403)
		}
		job := object{"type": "mail.a", "process": "mail", "meta": object{"idempotencyKey": future}}
		c.Call("POST /api/v1/jobs", webtest.Encode(job), 403)
		c.Call("POST /api/v1/workflows", webtest.Encode(object{"steps": object{"a": job}}), 403)
	}
}

func TestAPublishTokenCannotReadOrReplaceAnotherPublishersJob(t *testing.T) {
	s := reachSite(t)
	s.Fill("play", "other")
	shop := s.As("shop")
	s.As("blog").Call("POST /api/v1/jobs", `{"id":"post-1","type":"a","process":"play","payload":{"say":"classified"}}`, 201)
	s.AwaitState("post-1", "complete")
	for _, id := range []string{"other-dead", "other-late", "post-1"} {
		before := s.Call("GET /api/v1/jobs/"+id, "", 200)
		job := object{"id": id, "type": "a", "process": "play"}
		shop.Call("POST /api/v1/jobs", webtest.Encode(job), 409)
		shop.Call("POST /api/v1/jobs/batch", webtest.Encode(object{"jobs": []object{{"type": "a", "process": "play"}, job}}), 409)
		shop.Call("GET /api/v1/jobs/"+id, "", 404)
		shop.Call("GET /api/v1/jobs/"+id+"/wait?timeout_ms=1", "", 404)
		shop.Call("POST /api/v1/jobs/"+id+"/cancel", "", 404)
		if after := s.Call("GET /api/v1/jobs/"+id, "", 200); after != before {
			t.Errorf("before: %s\nafter: %s", before, after)
		}
	}

	// The libraries write to the outbox or a queue with a generated id, and then wait with the token.
	generated := webtest.Decode[struct{ ID string }](t, s.Call("POST /api/v1/jobs", `{"type":"a","process":"play"}`, 201)).ID
	shop.Expect("GET /api/v1/jobs/"+generated+"/wait", "", `{"state":"complete"}`)
	shop.Call("POST /api/v1/jobs", webtest.Encode(object{"id": generated, "type": "a", "process": "play"}), 409)
}

func TestAPublishTokenRepeatsAndFollowsItsOwnJob(t *testing.T) {
	s := reachSite(t)
	shop := s.As("shop")
	for range 2 {
		shop.Call("POST /api/v1/jobs", `{"id":"order-7","type":"a","process":"play","payload":{"say":"done"}}`, 201)
		shop.Expect("GET /api/v1/jobs/order-7/wait", "", `{"state":"complete","result":"done"}`)
	}

	// The record of this job loses its meta when it is removed.
	shop.Call("POST /api/v1/jobs", `{"id":"order-8","type":"a","process":"play","payload":{"say":"gone"},"meta":{"removeOnComplete":true}}`, 201)
	s.Expect("GET /api/v1/jobs/order-8/wait", "", `{"state":"complete"}`)
	shop.Expect("GET /api/v1/jobs/order-8/wait", "", `{"state":"complete","result":"gone"}`)
	s.As("blog").Call("GET /api/v1/jobs/order-8/wait", "", 404)
}
