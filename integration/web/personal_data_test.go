package web

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
)

// readBody reads a stream up to the first line that has last.
func readBody(c webtest.Client, route, last string) (status int, text string) {
	response := c.Send(route, "")
	defer response.Body.Close()
	if response.Header.Get("Content-Type") != "text/event-stream" {
		return response.StatusCode, c.Read(response)
	}
	for lines := bufio.NewScanner(response.Body); !strings.Contains(text, last) && lines.Scan(); {
		text += lines.Text()
	}
	return response.StatusCode, text
}

// checkSupportRoutes aims every operation of the OpenAPI document at each of the customer's things.
func checkSupportRoutes(s *webtest.Site, ids []string, firstEvent string) {
	revealing := map[string]bool{}
	operations := operationsOf(s.Client)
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
			status, text := readBody(s.As("support"), route, last)
			hasAnswered = hasAnswered || status == 200
			if strings.Contains(text, webtest.Marker) || slices.Contains(op.scopes(), "support") == (status == 403) {
				s.T.Errorf("%s answers the support token with %d %s", route, status, text)
			}
			if status == 200 {
				_, whole := readBody(s.Client, route, last)
				revealing[name] = revealing[name] || strings.Contains(whole, webtest.Marker)
			}
		}
		if hasAnswered != (op.method == "get") {
			s.T.Errorf("%s works with the support token: %t", name, hasAnswered)
		}
	}
	const withContents = "list-jobs get-job get-job-logs wait-for-job stream-events list-failures list-dead-letters get-dead-letter " +
		"list-workflows get-workflow list-workflow-steps list-schedules get-schedule get-status"
	for name := range strings.FieldsSeq(withContents) {
		if !revealing[name] {
			s.T.Errorf("%s has no marker to hide", name)
		}
	}
	s.T.Logf("%d operations checked", len(operations))
}

// findCopies returns the text around each marker in a dump of the server.
func findCopies(s *webtest.Site) []string {
	var dump []byte
	var err error
	switch b := s.Lab.Broker.(type) {
	case e2e.Redis:
		ctx, server := s.T.Context(), b.Server.Client()
		testenv.Must(s.T, server.ConfigSet(ctx, "rdbcompression", "no").Err())
		testenv.Must(s.T, server.Save(ctx).Err())
		dump, err = os.ReadFile(server.ConfigGet(ctx, "dir").Val()["dir"] + "/dump.rdb")
	case *e2e.Postgres:
		address, _, _ := strings.Cut(b.URL(), "?")
		dump, err = exec.Command("pg_dump", "--data-only", "--schema="+b.DB.Column("SELECT current_schema()")[0], address).Output()
	}
	testenv.Must(s.T, err)
	// PostgreSQL dumps bytes in hexadecimal.
	return regexp.MustCompile(`.{0,200}(`+webtest.Marker+`|`+hex.EncodeToString([]byte(webtest.Marker))+`)`).FindAllString(string(dump), -1)
}

// followErasureSteps runs the commands of the guide.
func followErasureSteps(s *webtest.Site) {
	guide, err := os.ReadFile("../../docs/guide/personal-data.md")
	testenv.Must(s.T, err)
	_, section, _ := strings.Cut(string(guide), "## Erase a customer's data")
	steps := strings.NewReplacer("user@example.com", webtest.Customer).Replace(strings.Split(section, "```")[1])
	for line := range strings.Lines(steps) {
		command, isCommand := strings.CutPrefix(line, "consumer ")
		if isCommand {
			s.T.Log(s.CLI().Command(strings.Fields(command)...))
		}
	}
}

func eachKindOfQueue(t *testing.T, test func(t *testing.T, b e2e.Broker, queues string)) {
	testenv.Full(t)
	t.Parallel()
	for name, queues := range map[string]string{"Plain": webtest.PlainQueues, "Fair": webtest.FairQueues, "Ordered": webtest.OrderedQueues} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2e.On(t, func(t *testing.T, b e2e.Broker) { test(t, b, queues) }, "Redis", "PostgreSQL")
		})
	}
}

func TestPersonalDataIsHiddenAndErased(t *testing.T) {
	eachKindOfQueue(t, func(t *testing.T, b e2e.Broker, queues string) {
		more := ""
		if b.Transport() == "pg" && queues == webtest.FairQueues {
			queues += ", dead_letter: {driver: sql, database: app}"
			more = fmt.Sprintf("databases: {app: {url: %q}}", b.URL())
		}
		s := webtest.CustomerSite(t, b, queues, more)
		events := s.Events("/api/v1/events")
		s.PublishAs("other-late", webtest.JobOf("bob", "idle", nil, object{"delay_ms": webtest.NinetyDays}), "delayed")
		firstEvent := events()["id"]
		s.PublishAs("other-ready", webtest.JobOf("bob", "idle", nil, nil), "inactive")
		s.PublishAs("other-dead", webtest.JobOf("bob", "play", object{"fail": "bob has left"}, nil), "dead")
		s.Call(webtest.SubmitRoute, webtest.Encode(object{"id": "other", "steps": object{"a": webtest.JobOf("bob", "play", nil, nil)}}), 201)
		s.Call("POST /api/v1/schedules", webtest.Encode(webtest.JobOf("bob", "play", nil, object{"name": "other", "cron": "@yearly"})), 201)
		ids := s.AddCustomer()

		checkSupportRoutes(s, ids, firstEvent)
		support := s.As("support")
		support.Expect("GET /api/v1/jobs?state=retrying&where=payload.orderId=4711", "",
			`{"items":[{"id":"retrying","type":"mail","attempt":1,"error":"(hidden)","payload":{"orderId":4711}}]}`)
		s.Expect("GET /api/v1/workflows?where=payload.email="+webtest.Customer, "", `{"workflows":[{"id":"flow"},{"id":"ended"}]}`)
		s.Expect("GET /api/v1/schedules?where=meta.owner="+webtest.Customer, "", `{"items":[{"name":"yearly"}]}`)

		// A worker deletes the checkpoints of ended jobs a second later. Only that of the retrying job stays.
		e2e.Eventually(t, webtest.Patience, "the ended jobs have no checkpoints", func() bool {
			return strings.Count(strings.Join(findCopies(s), "\n"), "checkpoint:play:") <= 1
		})
		before := len(findCopies(s))
		if s.IsOrdered() { // The commands for single areas find the same data.
			for _, area := range []string{"schedules", "workflows", "jobs"} {
				s.CLI().Command(area, "rm", webtest.OfCustomer, "--yes")
			}
		} else {
			followErasureSteps(s)
		}
		left := findCopies(s)
		t.Logf("the dump had %d markers, and has %d", before, len(left))
		if before < len(ids) || len(left) > 0 {
			t.Errorf("the dump has %q", left)
		}

		s.Expect("GET /api/v1/job-counts", "", `{"inactive":1,"delayed":1,"active":0,"failed":0,"complete":1,"dead":1,"discarded":0}`)
		s.Expect("GET /api/v1/workflows", "", `{"workflows":[{"id":"other"}]}`)
		s.Expect("GET /api/v1/schedules", "", `{"items":[{"name":"other"}]}`)
		s.Expect("GET "+webtest.DeadPath, "", `{"items":[{"id":"other-dead"}]}`)
		s.Expect("POST /api/v1/processes/idle/empty", "{}", `{"done":2}`)
		_, kept := readBody(s.Client, "GET /api/v1/events?after="+firstEvent, `"behind"`)
		if !strings.Contains(kept, "bob has left") || strings.Contains(kept, "event: gap") {
			t.Errorf("the events of other jobs have changed: %s", kept)
		}
		// The customer's ordering, unique and debounce keys are free.
		s.PublishAs("again", webtest.JobOf(webtest.Customer, "play", nil, object{"meta": object{"uniqueKey": webtest.Customer}}), "complete")
		if !s.IsOrdered() {
			s.PublishAs("debounced", webtest.JobOf(webtest.Customer, "play", nil, object{"meta": object{"debounceKey": webtest.Customer, "debounceMs": 1}}), "complete")
		}
	})
}

func TestPersonalDataIsErasedAfterItsRecordsHaveExpired(t *testing.T) {
	eachKindOfQueue(t, func(t *testing.T, b e2e.Broker, queues string) {
		s := webtest.CustomerSite(t, b, queues, "", "tracking: {", "tracking: {retention: 15s, ")
		for id, action := range map[string]string{"cancelled-reminder": "cancel", "early-reminder": "retry"} {
			s.PublishAs(id, webtest.JobOf(webtest.Customer, "play", nil, object{"delay_ms": webtest.NinetyDays}), "delayed")
			s.Call("POST /api/v1/jobs/"+id+"/"+action, "", 204)
		}
		// Only the order's first step names the customer, and it leaves no result.
		s.Call(webtest.SubmitRoute, webtest.Encode(object{"id": "order", "steps": object{
			"quote":   webtest.JobOf(webtest.Customer, "play", object{"say": ""}, nil),
			"approve": object{"signal": object{}, "needs": []string{"quote"}},
			"ship":    webtest.JobOf("warehouse", "play", nil, object{"needs": []string{"approve"}}),
		}}), 201)
		s.Await("/api/v1/workflows/order", `{"counts":{"succeeded":1}}`)
		s.AddCustomer()
		s.Await("/api/v1/job-counts", `{"complete":0,"dead":0,"discarded":0}`)

		preview := s.CLI().Command("erase", webtest.OfCustomer, "--dry-run")
		counts, _, _ := strings.Cut(strings.TrimPrefix(preview, "would erase "), "\n")
		out := s.CLI().Command("erase", webtest.OfCustomer, "--yes")
		t.Log(out)
		if !strings.HasPrefix(out, "erased "+counts) || !strings.Contains(counts, "3 workflows, 1 schedule") {
			t.Errorf("the dry run has printed %q", preview)
		}
		left := findCopies(s)
		if len(left) > 0 {
			t.Errorf("the dump has %q", left)
		}
		s.Call("POST /api/v1/workflows/order/signal", `{"step":"approve"}`, 404)
	})
}

func TestAPostDoesNotQuoteTheErrorOfAnEndpoint(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the card of Ada Fenwick has expired", http.StatusUnprocessableEntity)
	}))
	t.Cleanup(endpoint.Close)
	posts := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		posts <- string(body)
	}))
	t.Cleanup(hook.Close)
	lab := webtest.RedisLab(t, fmt.Sprintf("state: {transport: redis}\nhandlers: {charge: {http: {url: %q}}}\nnotify: {url: %q}", endpoint.URL, hook.URL))
	lab.Start(e2e.Stock, nil, "run", "--all")
	lab.Run(e2e.Stock, "publish", "--process=play", "--type=charge")
	e2e.Eventually(t, webtest.Patience, "the incident is posted", func() bool { return len(posts) > 0 })
	if post := <-posts; !strings.Contains(post, "died in process play") || strings.Contains(post, "Fenwick") {
		t.Errorf("the post is %s", post)
	}
	if _, listed, _ := lab.Run(e2e.Stock, "status"); !strings.Contains(listed, "Fenwick") {
		t.Errorf("the status lacks the error: %s", listed)
	}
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
	s := webtest.CustomerSite(t, e2e.Open(t, "Redis"), strings.Replace(webtest.OrderedQueues, "strict", "hold", 1), fmt.Sprintf("notify: {url: %q, details: false}", hook.URL))
	s.PublishAs("welcome-"+webtest.Customer, webtest.JobOf(webtest.Customer, "play", object{"fail": "no"}, nil), "failed")
	e2e.Eventually(t, webtest.Patience, "the incident is posted", func() bool { return len(posts) > 0 })
	post := <-posts
	if !strings.Contains(post, "key_blocked") || strings.Contains(post, webtest.Marker) {
		t.Errorf("the post is %s", post)
	}
	if !strings.Contains(s.Call("GET /api/v1/status", "", 200), "welcome-"+webtest.Customer) {
		t.Error("the status lacks the details")
	}
}
