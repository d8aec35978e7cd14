package web

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/feature/workflow/model"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/processes/admin"
)

const (
	heldStep    = `{"type":"t","payload":{"steps":1}}` // runs until Site.Steps has a value
	delayedStep = `{"type":"t","delay_ms":3600000}`
)

// stepsOf follows the cursors of a listing of steps.
func stepsOf(c webtest.Client, id, query string) (all []model.StepStatus) {
	c.T.Helper()
	for cursor := ""; ; {
		page := webtest.Decode[model.StepPage](c.T, c.Call("GET /api/v1/workflows/"+id+"/steps?"+query+"&cursor="+url.QueryEscape(cursor), "", 200))
		all, cursor = append(all, page.Steps...), page.Next
		if cursor == "" {
			return all
		}
	}
}

func stepNames(steps []model.StepStatus) (names []string) {
	for _, step := range steps {
		names = append(names, step.Name)
	}
	return names
}

func TestWorkflowIsSubmittedExtendedAndAwaitedOverREST(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]string{"WithTracking": webtest.WithTracking + webtest.WithSchedule, "WithoutTracking": webtest.WithSchedule} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := webtest.StartSite(t, webtest.RedisLab(t, config), admin.HandlerOptions{})
			const path = "/api/v1/workflows/w"
			definition := `{"id":"w","steps":{"first":` + heldStep + `,"last":{"type":"t","needs":["first"]}}}`
			s.Call(webtest.SubmitRoute, definition, 201)
			s.Expect(webtest.SubmitRoute, definition, `{"id":"w","created":false}`)
			s.Await(path, `{"counts":{"running":1,"waiting":1}}`)
			s.Expect("GET "+path+"/wait?timeout_ms=1", "", `{"state":"running"}`)

			job := stepsOf(s.Client, "w", "name=first")[0].JobID
			setResult := "PUT /api/v1/jobs/" + job + "/result"
			if name == "WithTracking" {
				s.AwaitState(job, "active")
				s.Call(setResult, `{"result":1}`, 204)
				s.Await("/api/v1/jobs/"+job, `{"result":1}`)
			}
			result := `[9007199254740993,"` + strings.Repeat("x", 100_000) + `"]` // above tracking.max_value_size
			s.Call(setResult, `{"result":`+result+`}`, 204)
			for range 2 {
				s.Expect("POST "+path+"/steps", `{"parent":"first","steps":{"added":{"type":"u","payload":{"say":"hi"}}}}`, `{"counts":{"total":3}}`)
			}
			s.Steps <- struct{}{}
			s.Await(path+"/wait", `{"state":"succeeded","counts":{"succeeded":3}}`)
			s.Call(setResult, `{"result":1}`, 409)
			needed := stepsOf(s.Client, "w", "needed_by=last&results=true&limit=1")
			if len(needed) != 2 || string(needed[0].Result) != result || string(needed[1].Result) != `"hi"` {
				t.Errorf("the needed steps are %.200s", webtest.Encode(needed))
			}
			s.Expect("GET "+path+"/steps?type=u", "", `{"steps":[{"name":"added","added_by":"first","result":null}]}`)
			s.Expect("GET "+path+"/steps?state=failed", "", `{"steps":[]}`)
			s.Expect("GET /api/v1/workflows?state=failed", "", `{"workflows":[],"totals":{"succeeded":1}}`)
			s.Expect("DELETE "+path, "", `{"state":"succeeded"}`)
			s.Call("GET "+path, "", 404)
		})
	}
}

func TestWorkflowDefinitionKeepsItsOrderAndNumbers(t *testing.T) {
	t.Parallel()
	s := webtest.NewSite(t)
	const payload = `{"z":9007199254740993,"a":1.10}`
	s.Call(webtest.SubmitRoute, `{"id":"w","timeout_ms":7.2e6,"steps":{"payload":{"type":"t","delay_ms":3600000.0,"meta":[],"payload":`+payload+`},
		"9":`+delayedStep+`,"meta":`+delayedStep+`,"1":`+delayedStep+`}}`, 201)
	steps := stepsOf(s.Client, "w", "")
	if got := stepNames(steps); !slices.Equal(got, []string{"payload", "9", "meta", "1"}) {
		t.Fatalf("the order is %v", got)
	}
	s.AwaitState(steps[0].JobID, "delayed")
	if got := s.Call("GET /api/v1/jobs/"+steps[0].JobID, "", 200); !strings.Contains(got, payload) {
		t.Errorf("the payload changed: %s", got)
	}
}

func TestLargeWorkflowFitsIntoOneRequest(t *testing.T) {
	t.Parallel()
	s, members := webtest.NewSite(t), e2e.Sized(6000, 100_000) // above the limits of other routes
	var body strings.Builder
	body.WriteString(`{"id":"w","steps":{"first":` + delayedStep)
	for i := range members {
		fmt.Fprintf(&body, `,"member-%d":{"type":"t","needs":["first"],"payload":{"text":"%0150[1]d"}}`, i)
	}
	s.Call(webtest.SubmitRoute, body.String()+"}}", 201)
	s.Expect("GET /api/v1/workflows/w/graph", "", fmt.Sprintf(`{"nodes":[{"name":"first"},{"counts":{"waiting":%d}}]}`, members))
}

func TestBadWorkflowRequestsNameTheCauseAndChangeNothing(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, webtest.WithSchedule)
	lab.Edit("priority: levels", "max_size: 64KiB")
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Call(webtest.SubmitRoute, `{"id":"w","steps":{"first":`+heldStep+`,"last":{"type":"t","needs":["first"]}}}`, 201)
	const path, add = "/api/v1/workflows/w", "POST /api/v1/workflows/w/steps"
	s.Await(path, `{"counts":{"running":1}}`)
	snapshot := func() string {
		return s.Call("GET /api/v1/workflows", "", 200) + webtest.Encode(stepsOf(s.Client, "w", ""))
	}
	before := snapshot()
	after := func(step string) string { return `{"steps":{"good":{"type":"t"},"odd":` + step + `}}` }
	for _, c := range []struct {
		route, body string
		status      int
		causes      string
	}{
		{webtest.SubmitRoute, ``, 400, "body"},
		{webtest.SubmitRoute, `{"steps":`, 400, "closing brace"},
		{webtest.SubmitRoute, `{"step":{}}`, 400, "step"},
		{webtest.SubmitRoute, `{"steps":{"a":{"type":"t"}},"steps":{"b":{"type":"t"}}}`, 400, "steps"},
		{webtest.SubmitRoute, after(`{"type":"t"},"odd":{"type":"t"}`), 400, "odd"},
		{webtest.SubmitRoute, after(`{}`), 400, "odd type"},
		{webtest.SubmitRoute, after(`{"type":"t","process":"plya"}`), 404, "odd plya"},
		{webtest.SubmitRoute, after(`{"type":"t","need":["good"]}`), 400, "odd need"},
		{webtest.SubmitRoute, after(`{"type":"t","needs":["nobody"]}`), 400, "odd nobody"},
		{webtest.SubmitRoute, after(`{"type":"t","needs":["odd"]}`), 400, "odd"},
		{webtest.SubmitRoute, after(`{"type":"t","when":"often"}`), 400, "odd often"},
		{webtest.SubmitRoute, after(`{"type":"t","payload":["` + strings.Repeat("x", 64<<10) + `"]}`), 413, "odd"},
		{webtest.SubmitRoute, strings.Repeat(" ", 32<<20+1), 413, "limit"},
		{add, `{"parent":`, 400, "JSON"},
		{add, `[]`, 400, "object"},
		{add, `{"parent":"first"}`, 400, "steps"},
		{add, `{"parent":7,"steps":{}}`, 400, "parent"},
		{add, `{"parent":"first","steps":{},"steps":{}}`, 400, "repeated"},
		{add, `{"parent":"first","steps":{"last":{"type":"t"}}}`, 400, "last"},
		{add, `{"parent":"last","steps":{"new":{"type":"t"}}}`, 409, "running"},
		{add, `{"parent":"nobody","steps":{"new":{"type":"t"}}}`, 404, "nobody"},
		{"GET /api/v1/workflows?state=done", "", 422, "state"},
		{"GET /api/v1/workflows?cursor=x", "", 400, "cursor"},
		{"GET /api/v1/workflows/missing/wait", "", 404, "missing"},
		{"GET /api/v1/workflows/missing/graph", "", 404, "missing"},
		{"POST /api/v1/workflows/missing/cancel", "", 404, "missing"},
		{"GET " + path + "/steps?name=nobody", "", 404, "nobody"},
		{"GET " + path + "/steps?cursor=x", "", 400, "cursor"},
		{"GET " + path + "/steps?limit=1001", "", 422, "limit"},
		{"POST " + path + "/cancel", `{"forced":true}`, 422, "forced"},
		{"POST " + path + "/cancel?force=true", "", 422, "force"},
		{"POST " + path + "/retry", `{"process":"play"}`, 400, "stalled old"},
		{"POST " + path + "/retry", `{"process":"plya","old_process":"play"}`, 404, "plya"},
		{"POST " + path + "/retry", `{"old_process":"play"}`, 400, "new"},
		{"DELETE " + path, "", 409, "running cancel"},
		{"DELETE /api/v1/workflows/missing", "", 404, "missing"},
		{"GET /api/v1/workflows?stalled=true&state=failed", "", 400, "stalled"},
		{"PUT /api/v1/jobs/" + stepsOf(s.Client, "w", "")[1].JobID + "0/result", `{"result":1}`, 404, "wf_"},
	} {
		got := webtest.Decode[struct{ Detail string }](t, s.Call(c.route, c.body, c.status))
		for cause := range strings.FieldsSeq(c.causes) {
			if !strings.Contains(got.Detail, cause) {
				t.Errorf("%s %.100s: detail %q does not name %q", c.route, c.body, got.Detail, cause)
			}
		}
	}
	s.Call(webtest.SubmitRoute, after(`{"type":"t"}`), 415, "Content-Type", "text/plain")
	if after := snapshot(); after != before {
		t.Errorf("before: %s\nafter: %s", before, after)
	}
}

func TestWorkflowRoutesNeedAStateStore(t *testing.T) {
	t.Parallel()
	s := webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{})
	for route, body := range map[string]string{webtest.SubmitRoute: `{"steps":{"a":{"type":"t"}}}`, "GET /api/v1/workflows": ""} {
		if got := s.Call(route, body, 422); !strings.Contains(got, "state") {
			t.Errorf("%s: %s", route, got)
		}
	}
}

func TestSubmissionWithALostReplyCanBeRepeated(t *testing.T) {
	t.Parallel()
	lab := e2e.NewRedisPlay(t, "1")
	proxy := testproxy.Start(t, lab.Server.Addr)
	lab.Configure(fmt.Sprintf(webtest.RedisConfig, strings.Replace(lab.Server.URL(), lab.Server.Addr, proxy.Addr(), 1)) + webtest.WithSchedule)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Call(webtest.SubmitRoute, `{"steps":{"loads-the-script":`+delayedStep+`}}`, 201)

	proxy.LoseReplies("unconfirmed", 100, nil)
	const steps = `"steps":{"unconfirmed":{"type":"t"}}`
	causes := webtest.Decode[struct{ Errors []struct{ Value string } }](t, s.Call(webtest.SubmitRoute, "{"+steps+"}", 502)).Errors
	if len(causes) != 1 {
		t.Fatalf("got the causes %v", causes)
	}
	proxy.Filter(nil)
	s.Expect(webtest.SubmitRoute, `{"id":"`+causes[0].Value+`",`+steps+"}", `{"created":false}`)
}

func TestDemoWorkflowSucceedsAfterARetry(t *testing.T) {
	t.Parallel()
	testenv.Full(t)
	var out e2e.Buffer
	program := e2e.NewBareLab(t, nil).StartInto(&out, e2e.Stock, "demo", "--ui", "--listen=127.0.0.1:0")
	c := webtest.Client{T: t, Token: e2e.MadeToken()}
	e2e.Eventually(t, webtest.Patience, "the address is printed", func() bool {
		c.Base = regexp.MustCompile(`http://[\d.:]+`).FindString(out.String())
		return c.Base != ""
	})
	const first = "/api/v1/workflows/restock-1"
	c.Await(first, `{"state":"failed","failed_step":"purchase"}`)
	c.Expect("GET "+first+"/steps?type=product.count_stock&limit=1", "", `{"steps":[{"process":"search","added_by":"list","state":"succeeded"}]}`)
	c.Call("POST "+first+"/retry", "", http.StatusOK)
	c.Await(first, `{"state":"succeeded"}`)
	interrupt(t, program)
}
