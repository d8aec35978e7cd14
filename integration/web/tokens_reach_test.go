package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/processes/admin"
)

// reachConfig has a process without types, which could run the handlers of payroll.
const reachConfig = `
transports: {redis: {url: %q}}
defaults: {shutdown_timeout: 10ms, retry: {base_delay: 1h, max_delay: 1h}}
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

func reachSite(t *testing.T) *site {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	lab.Configure(fmt.Sprintf(reachConfig, lab.Server.URL()))
	s := startSite(t, lab, admin.HandlerOptions{})
	s.token = "main-secret"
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
func (s *site) openWorkflow() {
	s.call("POST /api/v1/workflows", `{"id":"open","steps":{"a":{"type":"order.paid","process":"play","payload":{"steps":1}}}}`, 201)
}

func TestATokenCannotRunTheHandlerOfAnotherProcess(t *testing.T) {
	s := reachSite(t)
	s.openWorkflow()
	team := s.as("team")
	for route, body := range publishesOf(`"type":"payroll.transfer","process":"play"`) {
		if answer := team.call(route, body, 403); !strings.Contains(answer, "belongs to another process") {
			t.Errorf("%s: %s", route, answer)
		}
	}
	team.call("POST /kue/job?process=play", `{"type":"payroll.transfer"}`, 403)
	s.as("shop").call("POST /api/v1/jobs", `{"type":"payroll.transfer"}`, 403)

	s.call("POST /api/v1/jobs", `{"id":"stray","type":"payroll.transfer","process":"mail"}`, 201)
	s.await("/api/v1/processes/mail/dead-letters", `{"items":[{"id":"stray"}]}`)
	team.call("POST /api/v1/processes/mail/dead-letters/replay", `{"all":true,"to":"play"}`, 403)
	team.call("POST /api/v1/processes/mail/dead-letters/stray/replay", `{"payload":{},"to":"play"}`, 403)

	team.call("POST /api/v1/jobs", `{"type":"payroll.slip","process":"mail"}`, 201)
	team.call("POST /api/v1/jobs", `{"type":"mail.send","process":"play"}`, 201)
	s.as("blog").call("POST /api/v1/jobs", `{"type":"payroll.transfer","process":"play"}`, 201)
}

func TestATokenForSomeTypesReachesNoOther(t *testing.T) {
	s := reachSite(t)
	s.openWorkflow()
	s.fill("play", "other")
	orders := s.as("orders")
	for route, body := range publishesOf(`"type":"refund","process":"play"`) {
		orders.call(route, body, 403)
	}
	orders.call("POST /kue/job?process=play", `{"type":"refund"}`, 403)
	orders.call("POST /api/v1/jobs", `{"id":"other-late","type":"order.paid","process":"play"}`, 409)

	bodies := map[string]string{}
	for _, step := range walk {
		bodies[step.operation] = step.body
	}
	for id, op := range s.operations() {
		if id == "get-info" || (op.method == "POST" && !strings.Contains(op.path, "{")) {
			continue
		}
		route := op.aimedAt("play", "other")
		if status := orders.status(route, bodies[id]); status != 403 && status != 404 {
			t.Errorf("%s answers %d", route, status)
		}
	}
	orders.call("GET /api/v1/jobs/other-dead/wait", "", 404)
	other := decode[struct{ Seq int64 }](t, s.call("GET /api/v1/jobs/other-dead", "", 200))
	orders.call(fmt.Sprint("GET /kue/job/", other.Seq), "", 404)
	orders.call("DELETE /kue/job/other-late", "", 404)
	orders.call("POST /api/v1/job-actions/cancel", `{"all":true}`, 403)

	orders.call("POST /api/v1/jobs", `{"id":"own","type":"order.paid","process":"play","delay_ms":3600000}`, 201)
	orders.call("POST /api/v1/jobs/own/retry", "", 204)
	orders.expect("GET /api/v1/jobs/own/wait", "", `{"state":"complete"}`)
	orders.call("GET /api/v1/workflows/open", "", 200)
	orders.call("PUT /api/v1/schedules/own", `{"cron":"@yearly","type":"order.sum","process":"play"}`, 200)
	orders.expect("GET /api/v1/info", "", `{"access":{"types":["order.*"]}}`)
}

func TestCallersCannotSetTheMetaThatConsumerTrusts(t *testing.T) {
	s := reachSite(t)
	s.openWorkflow()
	const forged = `"schedule":"forged","scheduledAt":1,"workflowId":"forged","workflowRev":1,"crashes":7,"lastError":"forged","uniqueOwner":"forged","publishedBy":"forged"`
	for route, body := range publishesOf(`"type":"order.forged","process":"play","meta":{"tenant":"kept",` + forged + `}`) {
		status := 201
		if strings.HasPrefix(route, "PUT") || strings.HasSuffix(route, "/steps") || strings.HasSuffix(route, "/batch") {
			status = 200
		}
		if answer := s.as("team").call(route, body, status); strings.Contains(answer, `:"forged"`) {
			t.Errorf("%s: %s", route, answer)
		}
	}
	// The added step waits for its parent, and the schedules for their time.
	const jobs = "/api/v1/jobs?type=order.forged&state=complete"
	s.await(jobs, `{"items":[{},{},{}]}`)
	if answer := s.call("GET "+jobs, "", 200); strings.Contains(answer, `:"forged"`) || strings.Count(answer, `"tenant":"kept"`) < 3 {
		t.Errorf("the jobs are %s", answer)
	}

	const own = `{"schedule":"weekly","workflowId":"onboarding"}`
	s.as("shop").call("POST /api/v1/jobs", `{"id":"own","type":"a","process":"play","meta":`+own+`}`, 201)
	s.await("/api/v1/jobs/own", `{"meta":`+own+`}`)
}

func TestAPublishTokenCannotReadOrSuppressATick(t *testing.T) {
	s := reachSite(t)
	const ticks = "/api/v1/jobs?process=mail&state=complete&limit=1"
	s.await(ticks, `{"items":[{"type":"mail.digest"}]}`)
	tick := decode[struct{ Items []struct{ ID string } }](t, s.call("GET "+ticks, "", 200)).Items[0].ID
	const future = "sched_often_20990101T000000Z"
	for _, name := range []string{"shop", "blog"} {
		c := s.as(name)
		for _, route := range []string{"GET /api/v1/jobs/%s", "GET /api/v1/jobs/%s/wait", "GET /api/v1/jobs/%s/logs", "GET /kue/job/%s", "POST /api/v1/jobs/%s/cancel"} {
			c.call(fmt.Sprintf(route, tick), "", 404)
		}
		for _, id := range []string{tick, future} {
			c.call("POST /api/v1/jobs", encode(object{"id": id, "type": "mail.a", "process": "mail"}), 403)
		}
		job := object{"type": "mail.a", "process": "mail", "meta": object{"idempotencyKey": future}}
		c.call("POST /api/v1/jobs", encode(job), 403)
		c.call("POST /api/v1/workflows", encode(object{"steps": object{"a": job}}), 403)
	}
}

func TestAPublishTokenCannotReadOrReplaceAnotherPublishersJob(t *testing.T) {
	s := reachSite(t)
	s.fill("play", "other")
	shop := s.as("shop")
	s.as("blog").call("POST /api/v1/jobs", `{"id":"post-1","type":"a","process":"play","payload":{"say":"classified"}}`, 201)
	s.awaitState("post-1", "complete")
	for _, id := range []string{"other-dead", "other-late", "post-1"} {
		before := s.call("GET /api/v1/jobs/"+id, "", 200)
		job := object{"id": id, "type": "a", "process": "play"}
		shop.call("POST /api/v1/jobs", encode(job), 409)
		shop.call("POST /api/v1/jobs/batch", encode(object{"jobs": []object{{"type": "a", "process": "play"}, job}}), 409)
		shop.call("GET /api/v1/jobs/"+id, "", 404)
		shop.call("GET /api/v1/jobs/"+id+"/wait?timeout_ms=1", "", 404)
		shop.call("POST /api/v1/jobs/"+id+"/cancel", "", 404)
		if after := s.call("GET /api/v1/jobs/"+id, "", 200); after != before {
			t.Errorf("before: %s\nafter: %s", before, after)
		}
	}

	// The libraries write to the outbox or a queue with a generated id, and then wait with the token.
	generated := decode[struct{ ID string }](t, s.call("POST /api/v1/jobs", `{"type":"a","process":"play"}`, 201)).ID
	shop.expect("GET /api/v1/jobs/"+generated+"/wait", "", `{"state":"complete"}`)
	shop.call("POST /api/v1/jobs", encode(object{"id": generated, "type": "a", "process": "play"}), 409)
}

func TestAPublishTokenRepeatsAndFollowsItsOwnJob(t *testing.T) {
	s := reachSite(t)
	shop := s.as("shop")
	for range 2 {
		shop.call("POST /api/v1/jobs", `{"id":"order-7","type":"a","process":"play","payload":{"say":"done"}}`, 201)
		shop.expect("GET /api/v1/jobs/order-7/wait", "", `{"state":"complete","result":"done"}`)
	}

	// The record of this job loses its meta when it is removed.
	shop.call("POST /api/v1/jobs", `{"id":"order-8","type":"a","process":"play","payload":{"say":"gone"},"meta":{"removeOnComplete":true}}`, 201)
	s.expect("GET /api/v1/jobs/order-8/wait", "", `{"state":"complete"}`)
	shop.expect("GET /api/v1/jobs/order-8/wait", "", `{"state":"complete","result":"gone"}`)
	s.as("blog").call("GET /api/v1/jobs/order-8/wait", "", 404)
}
