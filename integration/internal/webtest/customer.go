package webtest

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/processes/admin"
)

// The marker is a plain word, which no pattern for addresses would remove from an error.
const (
	Marker     = "zanzibar"
	Customer   = Marker + "@example.com"
	OfCustomer = "--where=payload.email=" + Customer
)

// customerConfig needs the server's URL, further defaults and further sections. No worker runs the process idle.
const customerConfig = `
transports: {main: {url: %q}}
defaults: {transport: main, concurrency: 1, shutdown_timeout: 10ms, idempotency: {ttl: 1h}, retry: {base_delay: 1h, max_delay: 1h}, %s}
processes:
  play: {queue: play}
  busy: {queue: busy}
  idle: {queue: idle, enabled: false}
tracking: {transport: main, index: [payload.email]}
state: {transport: main}
admin:
  token: main-secret
  tokens:
    support: {token: support-secret, scopes: [support], show: [payload.orderId]}
%s`

// These are the queue settings for CustomerSite.
const (
	PlainQueues   = "priority: levels"
	FairQueues    = "priority: levels, fair_by: payload.email"
	OrderedQueues = "ordering: key, order_by: payload.email, retry_order: strict"
)

// CustomerSite starts a site with a support token. Its config has the queue settings and further sections, and the edits of Lab.Edit.
func CustomerSite(t *testing.T, b e2e.Broker, queues, more string, edits ...string) *Site {
	lab := e2e.NewBareLab(t, b)
	lab.Configure(fmt.Sprintf(customerConfig, b.URL(), queues, more))
	lab.Edit(edits...)
	if strings.Contains(more, "databases") {
		e2e.CLI{Lab: lab, Binary: e2e.Stock}.Command("db", "migrate")
	}
	s := StartSite(t, lab, admin.HandlerOptions{})
	s.Token = "main-secret"
	return s
}

// CLI runs the stock binary with the site's config.
func (s *Site) CLI() e2e.CLI { return e2e.CLI{Lab: s.Lab, Binary: e2e.Stock} }

// JobOf returns a job, step or schedule whose payload, meta, log, progress, result and checkpoint name its owner.
func JobOf(owner, process string, do, more Object) Object {
	payload := Object{"email": owner, "orderId": 4711, "say": owner, "save": owner}
	maps.Copy(payload, do)
	job := Object{"process": process, "type": "mail", "payload": payload, "meta": Object{"owner": owner}}
	maps.Copy(job, more)
	return job
}

// PublishAs publishes a job with the id and waits until it is in the state.
func (s *Site) PublishAs(id string, job Object, state string) {
	s.T.Helper()
	job["id"] = id
	s.Call("POST /api/v1/jobs", Encode(job), 201)
	s.AwaitState(id, state)
}

// IsOrdered reports whether the queues have an order, which rules out debounce.
func (s *Site) IsOrdered() bool { return strings.Contains(s.Lab.ReadConfig(), OrderedQueues) }

// NinetyDays is a delay in milliseconds.
const NinetyDays = 90 * 24 * 3_600_000

// AddCustomer returns the ids of the customer's jobs and workflows.
func (s *Site) AddCustomer() []string {
	fails, late := Object{"fail": "no mailbox for " + Marker}, Object{"delay_ms": 7_200_000}
	s.Call(SubmitRoute, Encode(Object{"id": "ended", "steps": Object{"a": JobOf(Customer, "play", nil, nil)}}), 201)
	s.Call(SubmitRoute, Encode(Object{"id": "flow", "steps": Object{
		"done": JobOf(Customer, "play", nil, nil), "dead": JobOf(Customer, "play", fails, nil), "late": JobOf(Customer, "play", nil, late),
		"approve": Object{"signal": Object{}}, "veto": Object{"signal": Object{}},
		"last": JobOf(Customer, "play", nil, Object{"needs": []string{"late"}}),
	}}), 201)
	s.Call("POST /api/v1/workflows/flow/signal", Encode(Object{"step": "approve", "result": Customer}), 200)
	s.Call("POST /api/v1/workflows/flow/signal", Encode(Object{"step": "veto", "reject": Customer}), 200)
	s.Await("/api/v1/workflows/flow", `{"state":"running","counts":{"succeeded":2,"failed":2}}`)
	s.Await("/api/v1/workflows/ended", `{"state":"succeeded"}`)

	s.Call("POST /api/v1/schedules", Encode(JobOf(Customer, "play", fails, Object{"name": "yearly", "cron": "@yearly"})), 201)
	s.Call("POST /api/v1/schedules/yearly/run", "", 200)
	s.Await("/api/v1/schedules/yearly", `{"state":"failing"}`)

	s.PublishAs("complete", JobOf(Customer, "play", nil, Object{"meta": Object{"idempotencyKey": Customer}}), "complete")
	s.PublishAs("dead", JobOf(Customer, "play", fails, nil), "dead")
	s.Await(DeadPath+"/dead", `{"id":"dead"}`)
	s.PublishAs("retrying", JobOf(Customer, "play", Object{"retry": "no answer from " + Marker}, nil), "failed")
	s.PublishAs("unique", JobOf(Customer, "play", nil, Object{"delay_ms": NinetyDays, "meta": Object{"uniqueKey": Customer}}), "delayed")
	if !s.IsOrdered() {
		s.PublishAs("debounced", JobOf(Customer, "play", nil, Object{"meta": Object{"debounceKey": Customer, "debounceMs": 3_600_000}}), "delayed")
	}
	s.PublishAs("rescheduled", JobOf(Customer, "play", nil, late), "delayed")
	s.Call("POST /api/v1/jobs/rescheduled/reschedule", `{"delay_ms":3600000}`, 204)
	s.PublishAs("cancelled", JobOf(Customer, "play", nil, late), "delayed")
	s.Expect("POST /api/v1/job-actions/cancel", Encode(Object{"ids": []string{"cancelled"}, "q": Customer}), `{"done":1}`)
	s.PublishAs("ready", JobOf(Customer, "idle", nil, nil), "inactive")
	s.PublishAs("running", JobOf(Customer, "busy", Object{"steps": 1}, nil), "active")
	s.Await("/api/v1/jobs/running", Encode(Object{"checkpoint": Customer}))
	s.PublishAs("behind", JobOf(Customer, "busy", nil, nil), "inactive")
	return strings.Fields("ended flow complete dead retrying unique debounced rescheduled cancelled ready running behind")
}
