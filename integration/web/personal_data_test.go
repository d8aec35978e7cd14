package web

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

// The marker is a plain word, which no pattern for addresses would remove from an error.
const (
	marker     = "zanzibar"
	customer   = marker + "@example.com"
	ofCustomer = "--where=payload.email=" + customer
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

const (
	plainQueues   = "priority: levels"
	fairQueues    = "priority: levels, fair_by: payload.email"
	orderedQueues = "ordering: key, order_by: payload.email, retry_order: strict"
)

func customerSite(t *testing.T, b e2e.Broker, queues, more string) *site {
	lab := e2e.NewBareLab(t, b)
	lab.Configure(fmt.Sprintf(customerConfig, b.URL(), queues, more))
	if strings.Contains(more, "databases") {
		e2e.CLI{Lab: lab, Binary: e2e.Stock}.Command("db", "migrate")
	}
	s := startSite(t, lab, admin.HandlerOptions{})
	s.token = "main-secret"
	return s
}

func (s *site) cli() e2e.CLI { return e2e.CLI{Lab: s.lab, Binary: e2e.Stock} }

// jobOf returns a job, step or schedule whose payload, meta, log, progress, result and checkpoint name its owner.
func jobOf(owner, process string, do, more object) object {
	payload := object{"email": owner, "orderId": 4711, "say": owner, "save": owner}
	maps.Copy(payload, do)
	job := object{"process": process, "type": "mail", "payload": payload, "meta": object{"owner": owner}}
	maps.Copy(job, more)
	return job
}

func (s *site) publishAs(id string, job object, state string) {
	s.t.Helper()
	job["id"] = id
	s.call("POST /api/v1/jobs", encode(job), 201)
	s.awaitState(id, state)
}

// isOrdered reports whether the queues have an order, which rules out debounce.
func (s *site) isOrdered() bool { return strings.Contains(s.lab.ReadConfig(), orderedQueues) }

const ninetyDays = 90 * 24 * 3_600_000

// addCustomer returns the ids of the customer's jobs and workflows.
func (s *site) addCustomer() []string {
	fails, late := object{"fail": "no mailbox for " + marker}, object{"delay_ms": 7_200_000}
	s.call(submitRoute, encode(object{"id": "ended", "steps": object{"a": jobOf(customer, "play", nil, nil)}}), 201)
	s.call(submitRoute, encode(object{"id": "flow", "steps": object{
		"done": jobOf(customer, "play", nil, nil), "dead": jobOf(customer, "play", fails, nil), "late": jobOf(customer, "play", nil, late),
		"approve": object{"signal": object{}}, "veto": object{"signal": object{}},
		"last": jobOf(customer, "play", nil, object{"needs": []string{"late"}}),
	}}), 201)
	s.call("POST /api/v1/workflows/flow/signal", encode(object{"step": "approve", "result": customer}), 200)
	s.call("POST /api/v1/workflows/flow/signal", encode(object{"step": "veto", "reject": customer}), 200)
	s.await("/api/v1/workflows/flow", `{"state":"running","counts":{"succeeded":2,"failed":2}}`)
	s.await("/api/v1/workflows/ended", `{"state":"succeeded"}`)

	s.call("POST /api/v1/schedules", encode(jobOf(customer, "play", fails, object{"name": "yearly", "cron": "@yearly"})), 201)
	s.call("POST /api/v1/schedules/yearly/run", "", 200)
	s.await("/api/v1/schedules/yearly", `{"state":"failing"}`)

	s.publishAs("complete", jobOf(customer, "play", nil, object{"meta": object{"idempotencyKey": customer}}), "complete")
	s.publishAs("dead", jobOf(customer, "play", fails, nil), "dead")
	s.await(deadPath+"/dead", `{"id":"dead"}`)
	s.publishAs("retrying", jobOf(customer, "play", object{"retry": "no answer from " + marker}, nil), "failed")
	s.publishAs("unique", jobOf(customer, "play", nil, object{"delay_ms": ninetyDays, "meta": object{"uniqueKey": customer}}), "delayed")
	if !s.isOrdered() {
		s.publishAs("debounced", jobOf(customer, "play", nil, object{"meta": object{"debounceKey": customer, "debounceMs": 3_600_000}}), "delayed")
	}
	s.publishAs("rescheduled", jobOf(customer, "play", nil, late), "delayed")
	s.call("POST /api/v1/jobs/rescheduled/reschedule", `{"delay_ms":3600000}`, 204)
	s.publishAs("cancelled", jobOf(customer, "play", nil, late), "delayed")
	s.expect("POST /api/v1/job-actions/cancel", encode(object{"ids": []string{"cancelled"}, "q": customer}), `{"done":1}`)
	s.publishAs("ready", jobOf(customer, "idle", nil, nil), "inactive")
	s.publishAs("running", jobOf(customer, "busy", object{"steps": 1}, nil), "active")
	s.await("/api/v1/jobs/running", encode(object{"checkpoint": customer}))
	s.publishAs("behind", jobOf(customer, "busy", nil, nil), "inactive")
	return strings.Fields("ended flow complete dead retrying unique debounced rescheduled cancelled ready running behind")
}

// body reads a stream up to the first line that has last.
func (c client) body(route, last string) (status int, text string) {
	response := c.send(route, "")
	defer response.Body.Close()
	if response.Header.Get("Content-Type") != "text/event-stream" {
		return response.StatusCode, c.read(response)
	}
	for lines := bufio.NewScanner(response.Body); !strings.Contains(text, last) && lines.Scan(); {
		text += lines.Text()
	}
	return response.StatusCode, text
}

// checkSupportRoutes aims every operation of the OpenAPI document at each of the customer's things.
func (s *site) checkSupportRoutes(ids []string, firstEvent string) {
	revealing := map[string]bool{}
	operations := s.operations()
	for name, op := range operations {
		query := map[string]string{
			"wait-for-job": "?timeout_ms=1", "wait-for-workflow": "?timeout_ms=1", "list-workflow-steps": "?results=true", "stream-events": "?after=" + firstEvent,
		}[name]
		last := map[string]string{"stream-events": `"behind"`, "stream-stats": "data:"}[name]
		routes := map[string]bool{}
		for _, id := range ids {
			routes[op.route("play", id)+query] = true
			routes[op.route("yearly", id)+query] = true
		}
		hasAnswered := false
		for route := range routes {
			status, text := s.as("support").body(route, last)
			hasAnswered = hasAnswered || status == 200
			if strings.Contains(text, marker) || slices.Contains(op.scopes(), "support") == (status == 403) {
				s.t.Errorf("%s answers the support token with %d %s", route, status, text)
			}
			if status == 200 {
				_, whole := s.body(route, last)
				revealing[name] = revealing[name] || strings.Contains(whole, marker)
			}
		}
		if hasAnswered != (op.method == "get") {
			s.t.Errorf("%s works with the support token: %t", name, hasAnswered)
		}
	}
	const withContents = "list-jobs get-job get-job-logs wait-for-job stream-events list-failures list-dead-letters get-dead-letter " +
		"list-workflows get-workflow list-workflow-steps list-schedules get-schedule get-status"
	for name := range strings.FieldsSeq(withContents) {
		if !revealing[name] {
			s.t.Errorf("%s has no marker to hide", name)
		}
	}
	s.t.Logf("%d operations checked", len(operations))
}

// copies returns the text around each marker in a dump of the server.
func (s *site) copies() []string {
	var dump []byte
	var err error
	switch b := s.lab.Broker.(type) {
	case e2e.Redis:
		ctx, server := s.t.Context(), b.Server.Client()
		must(s.t, server.ConfigSet(ctx, "rdbcompression", "no").Err())
		must(s.t, server.Save(ctx).Err())
		dump, err = os.ReadFile(server.ConfigGet(ctx, "dir").Val()["dir"] + "/dump.rdb")
	case *e2e.Postgres:
		address, _, _ := strings.Cut(b.URL(), "?")
		dump, err = exec.Command("pg_dump", "--data-only", "--schema="+b.DB.Column("SELECT current_schema()")[0], address).Output()
	}
	must(s.t, err)
	// PostgreSQL dumps bytes in hexadecimal.
	return regexp.MustCompile(`.{0,120}(`+marker+`|`+hex.EncodeToString([]byte(marker))+`)`).FindAllString(string(dump), -1)
}

// followErasureSteps runs the commands of the guide.
func (s *site) followErasureSteps() {
	guide, err := os.ReadFile("../../docs/guide/personal-data.md")
	must(s.t, err)
	_, section, _ := strings.Cut(string(guide), "## Erase a customer's data")
	steps := strings.NewReplacer("user@example.com", customer, "=orders", "=play").Replace(strings.Split(section, "```")[1])
	for line := range strings.Lines(steps) {
		command, isCommand := strings.CutPrefix(line, "consumer ")
		if isCommand {
			s.t.Log(s.cli().Command(strings.Fields(command)...))
		}
	}
}

func eachKindOfQueue(t *testing.T, test func(t *testing.T, b e2e.Broker, queues string)) {
	testenv.Full(t)
	t.Parallel()
	for name, queues := range map[string]string{"Plain": plainQueues, "Fair": fairQueues, "Ordered": orderedQueues} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.On(t, func(t *testing.T, b e2e.Broker) { test(t, b, queues) }, "Redis", "PostgreSQL")
		})
	}
}

func TestPersonalDataIsHiddenAndErased(t *testing.T) {
	eachKindOfQueue(t, func(t *testing.T, b e2e.Broker, queues string) {
		more := ""
		if b.Transport() == "pg" && queues == fairQueues {
			queues += ", dead_letter: {driver: sql, database: app}"
			more = fmt.Sprintf("databases: {app: {url: %q}}", b.URL())
		}
		s := customerSite(t, b, queues, more)
		events := s.events("/api/v1/events")
		s.publishAs("other-late", jobOf("bob", "idle", nil, object{"delay_ms": ninetyDays}), "delayed")
		firstEvent := events()["id"]
		s.publishAs("other-ready", jobOf("bob", "idle", nil, nil), "inactive")
		s.publishAs("other-dead", jobOf("bob", "play", object{"fail": "bob has left"}, nil), "dead")
		s.call(submitRoute, encode(object{"id": "other", "steps": object{"a": jobOf("bob", "play", nil, nil)}}), 201)
		s.call("POST /api/v1/schedules", encode(jobOf("bob", "play", nil, object{"name": "other", "cron": "@yearly"})), 201)
		ids := s.addCustomer()

		s.checkSupportRoutes(ids, firstEvent)
		support := s.as("support")
		support.expect("GET /api/v1/jobs?state=retrying&where=payload.orderId=4711", "",
			`{"items":[{"id":"retrying","type":"mail","attempt":1,"error":"(hidden)","payload":{"orderId":4711}}]}`)
		s.expect("GET /api/v1/workflows?where=payload.email="+customer, "", `{"workflows":[{"id":"flow"},{"id":"ended"}]}`)
		s.expect("GET /api/v1/schedules?where=meta.owner="+customer, "", `{"items":[{"name":"yearly"}]}`)

		before := len(s.copies())
		s.followErasureSteps()
		left := s.copies()
		t.Logf("the dump had %d markers, and has %d", before, len(left))
		if before < len(ids) || len(left) > 0 {
			t.Errorf("the dump has %q", left)
		}

		s.expect("GET /api/v1/job-counts", "", `{"inactive":1,"delayed":1,"active":0,"failed":0,"complete":1,"dead":1,"discarded":0}`)
		s.expect("GET /api/v1/workflows", "", `{"workflows":[{"id":"other"}]}`)
		s.expect("GET /api/v1/schedules", "", `{"items":[{"name":"other"}]}`)
		s.expect("GET "+deadPath, "", `{"items":[{"id":"other-dead"}]}`)
		s.expect("POST /api/v1/processes/idle/empty", "{}", `{"done":2}`)
		_, kept := s.body("GET /api/v1/events?after="+firstEvent, `"behind"`)
		if !strings.Contains(kept, "bob has left") || strings.Contains(kept, "event: gap") {
			t.Errorf("the events of other jobs have changed: %s", kept)
		}
		// The customer's ordering, unique and debounce keys are free.
		s.publishAs("again", jobOf(customer, "play", nil, object{"meta": object{"uniqueKey": customer}}), "complete")
		if !s.isOrdered() {
			s.publishAs("debounced", jobOf(customer, "play", nil, object{"meta": object{"debounceKey": customer, "debounceMs": 1}}), "complete")
		}
	})
}

func TestPersonalDataStaysOutOfTheWebhook(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	posts := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posts <- string(body)
	}))
	t.Cleanup(hook.Close)
	s := customerSite(t, e2e.Open(t, "Redis"), strings.Replace(orderedQueues, "strict", "hold", 1), fmt.Sprintf("notify: {url: %q, details: false}", hook.URL))
	s.publishAs("welcome-"+customer, jobOf(customer, "play", object{"fail": "no"}, nil), "failed")
	e2e.Eventually(t, patience, "the incident is posted", func() bool { return len(posts) > 0 })
	post := <-posts
	if !strings.Contains(post, "key_blocked") || strings.Contains(post, marker) {
		t.Errorf("the post is %s", post)
	}
	if !strings.Contains(s.call("GET /api/v1/status", "", 200), "welcome-"+customer) {
		t.Error("the status lacks the details")
	}
}
