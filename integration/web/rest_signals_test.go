package web

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport/all"
)

const signalRoute = "POST /api/v1/workflows/w/signal"

func TestSignalTokenCanOnlySignalAndIsNamedAsTheSender(t *testing.T) {
	t.Parallel()
	s := webtest.TenantsSite(t)
	hook := s.As("signal")
	s.As("one").Call(webtest.SubmitRoute, `{"id":"w","steps":{"a/b":{"signal":{}},"veto":{"signal":[]},"ship":{"type":"t","process":"play","needs":["a/b"]}}}`, 201)
	s.Expect("GET /api/v1/workflows?awaiting=true", "", `{"awaiting":1,"stalled":0,"workflows":[{"id":"w","counts":{"awaiting":2}}]}`)
	s.Expect("GET /api/v1/workflows/w/graph", "", `{"nodes":[{"signal":true},{"signal":true},{"type":"t"}]}`)
	if strings.Contains(s.Call("GET /api/v1/status", "", 200), "workflow") {
		t.Error("the status has a problem of a workflow that waits")
	}
	for id, op := range operationsOf(s.Client) {
		isAllowed := hook.Status(op.aimedAt("none", "none"), "") != 403
		if isAllowed != (id == "signal-workflow-step" || id == "get-info") {
			t.Errorf("the scope signal allows %s: %t", id, isAllowed)
		}
	}
	s.As("publish").Call(signalRoute, `{"step":"a/b"}`, 403)

	const approval = `{"step":"a/b","result":{"secret":1},"sender":"ann"}`
	hook.Expect(signalRoute, approval, `{"state":"succeeded","repeated":false}`)
	s.AwaitNewest("traffic", `{"action":"signal-workflow-step","caller":{"token":"signal"},"target":{"id":"w","step":"a/b","sender":"ann"},"count":1}`)
	hook.Expect(signalRoute, approval, `{"state":"succeeded","repeated":true}`)
	s.As("one").Expect(signalRoute, `{"step":"veto","reject":"too dear"}`, `{"state":"failed"}`)
	s.AwaitNewest("change", `{"caller":{"token":"one"},"target":{"reject":"…"}}`)
	s.Await("/api/v1/workflows/w/steps", `{"steps":[{"sender":"ann via token signal"},{"sender":"token one","reason":"signal_rejected"},{"state":"succeeded"}]}`)
	s.Await("/api/v1/status", `{"problems":[{"kind":"workflows_failed"}]}`)
	for step, endedBy := range map[string]string{"a/b": "signal", "veto": "rejection"} {
		late := webtest.Decode[struct{ Errors []struct{ Value string } }](t, hook.Call(signalRoute, `{"step":"`+step+`"}`, 409))
		if len(late.Errors) != 1 || late.Errors[0].Value != endedBy {
			t.Errorf("%s: got %+v, want %s", step, late, endedBy)
		}
	}
	if strings.Contains(s.Call("GET /api/v1/audit?limit=1000", "", 200), "secret") {
		t.Error("the audit trail has a result")
	}

	s.Call(webtest.SubmitRoute, `{"id":"other","steps":{"a":{"signal":{}},"b":{"type":"t","process":"zebra","needs":["a"]}}}`, 201)
	s.As("one").Call("POST /api/v1/workflows/other/signal", `{"step":"a"}`, 404)
}

func TestSignalOverRESTIsCheckedAndStoredByteForByte(t *testing.T) {
	t.Parallel()
	lab := webtest.RedisLab(t, webtest.WithSchedule)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Call(webtest.SubmitRoute, `{"id":"w","steps":{"a":{"signal":{}},"job":`+delayedStep+`}}`, 201)
	const start = `{ "z": 9007199254740993, "a": 1.10, "<": "`
	largest := start + strings.Repeat("x", workflow.MaxResultSize-len(start)-2) + `"}`
	for body, status := range map[string]int{
		``: 400, `{}`: 422, `{"step":"a","reject":""}`: 422, `{"step":"a","reject":true}`: 422, `{"step":"a","rejected":"no"}`: 422,
		`{"step":"a","reject":"no","result":1}`: 400, `{"step":"job"}`: 400, `{"step":"b"}`: 404, `{"step":"a","result":[` + largest + `]}`: 413,
	} {
		s.Call(signalRoute, body, status)
	}
	s.Call(signalRoute, `{"step":"a","result":`+largest+`}`, 200)
	client, err := consumer.LoadClient(lab.ConfigFile, all.Transports())
	testenv.Must(t, err)
	defer client.Close()
	page, err := client.WorkflowSteps(t.Context(), "w", consumer.StepQuery{Name: "a", Results: true})
	testenv.Must(t, err)
	if string(page.Steps[0].Result) != largest || page.Steps[0].Sender != "token admin.token" {
		t.Errorf("got the result %.80s from %q", page.Steps[0].Result, page.Steps[0].Sender)
	}
}
