package web

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

func TestJobsAndDeadLettersOnEveryBroker(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		lab := e2e.NewPlay(t, e2e.LongSessions(b), "1")
		lab.Edit("handler_timeout: 2s", "handler_timeout: 2m")
		lab.Configure(lab.ReadConfig() + "\ntracking: {store: memory}\n")
		s := webtest.StartSite(t, lab, admin.HandlerOptions{})

		s.Run("done", "mail", webtest.Script{Say: "sent"}, "complete")
		s.Expect("GET /api/v1/jobs/done", "", `{"result":"sent","progress":{"percent":100},"attempts":[{"outcome":"success"}]}`)
		s.Expect("GET /api/v1/jobs/done/logs", "", `[{"text":"sent"}]`)
		s.Run("running", "mail", webtest.Script{Steps: 1}, "active")
		s.Call("POST /api/v1/jobs/running/cancel", "", 204)
		s.AwaitState("running", "discarded")

		for _, id := range []string{"a", "b", "c", "d"} {
			s.Run(id, "mail", webtest.Script{Fail: "bounce " + id}, "dead")
		}
		s.Await("/api/v1/stats", `{"processes":[{"process":"play","state":"running","dead":4}]}`)
		s.Expect("GET "+webtest.DeadPath+"?limit=3", "", `{"items":[{},{},{}]}`)
		var first struct {
			Next string `json:"next_cursor"`
		}
		testenv.Must(t, json.Unmarshal([]byte(s.Call("GET "+webtest.DeadPath+"?limit=3", "", 200)), &first))
		s.Expect("GET "+webtest.DeadPath+"?limit=3&cursor="+first.Next, "", `{"items":[{}],"next_cursor":null}`)
		s.Expect("GET "+webtest.DeadPath+"?limit=3&cursor=3", "", `{"items":[{}],"next_cursor":null}`)
		s.Expect("GET "+webtest.DeadPath+"/b", "", `{"reason":"failed","job":{"payload":{"fail":"bounce b"}}}`)
		s.Expect("POST "+webtest.DeadPath+"/purge", `{"all":true,"dry_run":true}`, `{"count":4}`)
		s.Expect("POST "+webtest.DeadPath+"/replay", `{"ids":["a","c"]}`, `{"count":2}`)
		s.Expect("POST "+webtest.DeadPath+"/purge", `{"error":"bounce b"}`, `{"count":1}`)
		s.AwaitState("a", "complete")
		s.AwaitState("c", "complete")
		s.Expect("GET "+webtest.DeadPath, "", `{"items":[{"id":"d"}]}`)
	})
}

func TestJobsAreFilteredAndPaged(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	s.Run("a", "mail", webtest.Script{Say: "Grüße"}, "complete")
	s.Run("b", "sms", webtest.Script{}, "complete")
	s.Run("c", "mail", webtest.Script{}, "delayed")
	s.Call("PUT /api/v1/jobs/c/priority", `{"priority":"high"}`, 204)
	cursor := webtest.Decode[object](t, s.Call("GET /api/v1/jobs?limit=2", "", 200))["next_cursor"].(string)
	for query, want := range map[string]string{
		"":                             `{"id":"c"},{"id":"b"},{"id":"a"}`,
		"cursor=" + cursor:             `{"id":"a"}`,
		"type=mail&order=asc":          `{"id":"a"},{"id":"c"}`,
		"state=delayed":                `{"id":"c"}`,
		"priority=-10":                 `{"id":"c"}`,
		"q=" + url.QueryEscape("grüß"): `{"id":"a"}`,
		"process=other":                ``,
	} {
		s.Expect("GET /api/v1/jobs?"+query, "", `{"items":[`+want+`]}`)
	}
	s.Expect("GET /api/v1/job-counts?type=mail", "", `{"complete":1,"delayed":1,"dead":0}`)
}

func TestPublishKeepsNumbersAndReportsDuplicates(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	const id, payload = "a/b c?", `{"n":9007199254740993,"a":1.10}`
	s.Call("POST /api/v1/jobs", `{"id":"`+id+`","type":"t","delay_ms":3600000,"meta":{"uniqueKey":"k"},"payload":`+payload+`}`, 201)
	if got := s.Call("GET /api/v1/jobs/"+url.PathEscape(id), "", 200); !strings.Contains(got, payload) {
		t.Errorf("the payload changed: %s", got)
	}
	if got := s.Call("POST /api/v1/jobs", `{"type":"t","meta":{"uniqueKey":"k"}}`, 409); !strings.Contains(got, `"value":"`+id+`"`) {
		t.Errorf("the first job's id is missing: %s", got)
	}
}

func TestEventsAreNamedAndResumable(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	ofJob, ofProcess := s.Events("/api/v1/events?job=j"), s.Events("/api/v1/events?process=play")
	s.Run("j", "mail", webtest.Script{Steps: 1}, "active")
	s.Steps <- struct{}{}
	var names, ids []string
	for !slices.Contains(names, "complete") {
		event, prefixed := ofJob(), ofProcess()
		if prefixed["event"] != "job_"+event["event"] || prefixed["data"] != event["data"] {
			t.Fatalf("job stream: %v, process stream: %v", event, prefixed)
		}
		names, ids = append(names, event["event"]), append(ids, event["id"])
	}
	if !slices.Contains(names, "start") || !slices.Contains(names, "progress") {
		t.Fatalf("events %v lack start or progress", names)
	}
	if resumed := s.Events("/api/v1/events", "Last-Event-ID", ids[0])(); resumed["id"] != ids[1] {
		t.Errorf("resumed at %v, want id %s", resumed, ids[1])
	}
	s.ShutDown() // with three streams open
}

func TestStatsReportRatesAndTimings(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	next := s.Events("/api/v1/stats/stream")
	next()
	s.Run("j", "mail", webtest.Script{Fail: "no"}, "dead")
	missing := []string{"rate", "failure_rate", "run_seconds", "wait_seconds", "dead"}
	for len(missing) > 0 { // next fails the test at the client's timeout
		sample := webtest.Decode[struct{ Processes []object }](t, next()["data"]).Processes[0]
		missing = slices.DeleteFunc(missing, func(name string) bool {
			n, known := sample[name].(float64)
			return n > 0 || (known && name == "wait_seconds")
		})
	}
}

func TestBadRequestsNameTheCauseAndChangeNothing(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	s.RunToDeadLetter("dead")
	s.Run("later", "mail", webtest.Script{}, "delayed")
	snapshot := func() string { return s.Call("GET /api/v1/jobs", "", 200) + s.Call("GET "+webtest.DeadPath, "", 200) }
	before := snapshot()
	huge := `{"type":"` + strings.Repeat("x", 17<<20) + `"}`
	const create, purge = "POST /api/v1/jobs", "POST " + webtest.DeadPath + "/purge"
	for _, c := range []struct {
		route, body string
		status      int
		cause       string
	}{
		{create, ``, 400, "body"},
		{create, `{"type":`, 400, "JSON"},
		{create, `{}`, 422, "type"},
		{create, `{"type":"t","delay":5}`, 422, "delay"},
		{create, `{"type":"t","delay_ms":9000000000000000}`, 400, "100 years"},
		{create, `{"type":"t","delay_ms":1e33}`, 422, "delay_ms is out of range"},
		{create, `{"type":"  "}`, 400, "only spaces"},
		{create, `{"type":"t","delay_ms":0.5}`, 422, "delay_ms"},
		{create, `{"type":"t","meta":[1]}`, 422, "meta"},
		{create, `{"type":"t","payload":7}`, 400, "payload"},
		{create, "{\"type\":\"t\",\"payload\":[\"\xff\"]}", 400, "UTF-8"},
		{create, `{"type":"t","id":".."}`, 400, "id"},
		{create, `{"type":"t","priority":"urgent"}`, 400, "urgent"},
		{create, `{"type":"t","meta":{"deadline":"soon"}}`, 400, "deadline"},
		{create, `{"type":"t","meta":{"timeoutMs":"long"}}`, 400, "timeoutMs"},
		{create, `{"type":"t","process":"plya"}`, 404, "plya"},
		{create, huge, 413, "limit"},
		{"GET /api/v1/jobs?limit=1001", "", 422, "limit"},
		{"GET /api/v1/jobs?stat=dead", "", 422, "stat"},
		{"POST /api/v1/processes/play/stop?host=other", "", 422, "host"},
		{"GET /api/v1/jobs?cursor=x", "", 400, "cursor"},
		{"GET /api/v1/jobs/missing", "", 404, "missing"},
		{"GET /api/v1/jobs/later/cancel", "", 404, "later/cancel"},
		{"GET /api/v1/events?after=nonsense", "", 400, "nonsense"},
		{"POST /api/v1/jobs/dead/cancel", "", 409, "is dead"},
		{"PUT /api/v1/jobs/later/state", `{"state":"complete"}`, 422, "state"},
		{"PUT /api/v1/jobs/later/progress", `{"done":-1,"total":1}`, 422, "done"},
		{"GET " + webtest.DeadPath + "?cursor=-1", "", 400, "cursor"},
		{"GET " + webtest.DeadPath + "/missing", "", 404, "missing"},
		{purge, `{"type":""}`, 400, "nothing is selected"},
		{purge, `{"since":" "}`, 400, "nothing is selected"},
		{purge, `{"all":true,"ids":[]}`, 422, "ids"},
		{purge, `{"all":true,"refs":[""]}`, 400, "ref"},
		{"GET " + webtest.DeadPath + "/dead?ref=0", "", 404, "dead"},
		{"PUT /api/v1/schedules/missing?must_exist=true", `{"type":"t","cron":"@daily"}`, 404, "missing"},
		{purge, `{"all":true,"limit":0}`, 422, "limit"},
		{purge, `{"all":true,"dryrun":true}`, 422, "dryrun"},
		{purge + "?type=sms", `{"all":true}`, 422, "type"},
		{purge, `{"until":"noon"}`, 400, "until"},
		{"POST " + webtest.DeadPath + "/replay", `{"all":true,"to":"other"}`, 404, "other"},
		{"POST /api/v1/schedules/missing/run", "", 404, "missing"},
		{"POST /kue/job", `[{"type":"t"},{"data":{}}]`, 400, "job 2"},
		{"POST /kue/job", `{"type":"t","options":{"delay":-1}}`, 400, "delay"},
		{"POST /kue/job", `{"type":"t","options":{"backoff":{"type":"odd"}}}`, 400, "backoff"},
		{"PUT /kue/job", huge, 413, "limit"},
		{"GET /kue/job/999", "", 404, "999"},
		{"GET /kue/jobs/asleep/0..1", "", 400, "asleep"},
		{"GET /kue/inactive/dead", "", 404, "no route"},
		{"PUT /kue/job/later/state/complete", "", 400, "complete"},
	} {
		if got := webtest.Decode[struct{ Detail string }](t, s.Call(c.route, c.body, c.status)); !strings.Contains(got.Detail, c.cause) {
			t.Errorf("%s %.100s: detail %q does not name %q", c.route, c.body, got.Detail, c.cause)
		}
	}
	if after := snapshot(); after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}
