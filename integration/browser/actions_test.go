package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/state"
	"github.com/goconsumer/consumer/processes/admin"
)

func (b browser) testBulkActions(t *testing.T) {
	s := webtest.NewSite(t)
	for _, id := range []string{"a", "b", markup} {
		s.Run(id, "mail", webtest.Script{Retry: "busy"}, "failed")
	}
	s.Run("later", "sms", webtest.Script{}, "delayed")
	p := b.open(s, "")
	agree := func(counts map[string]int) {
		t.Helper()
		p.visit("")
		for label, n := range counts {
			p.seeTile(label, n)
		}
		p.visit("jobs")
		for label, n := range counts {
			p.see(".tabs a", fmt.Sprint(label, " ", n))
		}
	}
	p.press(".tiles a", "Retrying")
	p.press("button", "Retry all matching")
	p.see("dialog", "Retry 3 jobs?")
	p.press("dialog button", "Retry")
	p.see(".toast", "Retried 3 jobs")
	s.Await("/api/v1/jobs?state=failed", `{"items":[{"attempt":2},{"attempt":2},{"attempt":2}]}`)
	agree(map[string]int{"Ready": 0, "Running": 0, "Delayed": 1, "Retrying": 3, "Dead": 0})

	p.keys("tbody [type=checkbox][aria-label*=injected]", "", " ")
	p.press("button", "Cancel selected")
	p.see("dialog", "Cancel 1 job?")
	p.press("dialog button", "Cancel")
	s.AwaitState(markup, "discarded")
	p.visit("jobs?state=discarded")
	p.press("button", "Remove all matching")
	p.press("dialog button", "Remove")
	p.see(".empty", "No discarded jobs")

	p.press("button", "Empty a queue")
	p.press("dialog button", "Count the jobs")
	p.see("dialog", "Delete 3 waiting jobs of play?")
	p.press("dialog button", "Delete")
	p.see(".toast", "Deleted 3 waiting jobs")
	agree(map[string]int{"Delayed": 0, "Retrying": 0})
	p.seeCount(".injected", 0)
}

// heldWriter stalls a response after its first progress line, until the client leaves.
type heldWriter struct {
	http.ResponseWriter
	request *http.Request
}

func (w heldWriter) Flush() {
	_ = http.NewResponseController(w.ResponseWriter).Flush()
	<-w.request.Context().Done()
}

func (b browser) testStopBulkAction(t *testing.T) {
	const jobs = 1500
	ended := make(chan struct{})
	s := webtest.NewSite(t).Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.Header.Get("Accept"), "ndjson") {
			defer close(ended)
			w = heldWriter{w, r}
		}
		next.ServeHTTP(w, r)
	})
	const job = `{"type":"mail","delay_ms":3600000}`
	for range jobs / 500 {
		s.Call("POST /api/v1/jobs/batch", `{"jobs":[`+strings.Repeat(job+",", 499)+job+"]}", http.StatusOK)
	}
	s.Await("/api/v1/job-counts", webtest.Encode(object{"delayed": jobs}))
	p := b.open(s, "jobs")
	p.press("button", "Cancel all")
	p.see("dialog", "1,500 delayed")
	p.press("dialog button", "Cancel")
	p.until(`document.querySelector("dialog progress")?.value > 0`)
	p.checkAccessibility("progress")
	p.press("dialog button", "Stop")
	p.see(".toast", "Stopped after")
	select {
	case <-ended:
	case <-time.After(webtest.Patience):
		t.Fatal("the action is still running")
	}
	if counts := webtest.Decode[map[string]int](t, s.Call("GET /api/v1/job-counts", "", http.StatusOK)); counts["delayed"] == 0 || counts["discarded"] == 0 {
		t.Errorf("want some jobs cancelled and some left, got %v", counts)
	}
}

func (b browser) testFailureGroups(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run("a", "mail", webtest.Script{Fail: "order 17 is missing"}, "dead")
	s.Run("b", "mail", webtest.Script{Fail: "order 42 is missing"}, "dead")
	s.Run("c", "mail", webtest.Script{Retry: "order 99 is missing"}, "failed")
	s.Run("other", "mail", webtest.Script{Fail: "Mailbox Full"}, "dead")
	p := b.open(s, "failures")
	p.see("tbody tr:first-child [data-label=Retrying]", "1")
	p.press("tbody tr:first-child [data-label=Dead] a", "2")
	p.see(".note", "one failure cause")
	p.see("header", "2 shown")
	p.press("a", "Show all causes")
	p.see("header", "3 shown")
	p.keys("[name=q]", "", "mailbox full\r")
	p.see("tbody tr:only-child", "other")
	p.visit("dead-letters?q=OTHER")
	p.see("tbody tr:only-child", "Mailbox Full")

	p.visit("failures")
	p.see("h1", "Failures")
	p.press("tbody tr:first-child button", "Replay")
	p.see("dialog", "Replay 3 jobs of play?")
	p.press("dialog button", "Replay")
	p.see(".toast", "Replayed 3 jobs")
	s.AwaitState("a", "complete")
	s.AwaitState("b", "complete")
	s.Await("/api/v1/jobs/c", `{"attempt":2}`)
	s.AwaitState("other", "dead")
}

func (b browser) testEditAndReplay(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run(markup, "mail", webtest.Script{Fail: markup}, "dead")
	p := b.open(s, "dead-letters")
	p.press("td button", "mail")
	p.press("dialog button", "Edit payload")
	p.until(`JSON.parse(document.querySelector("textarea")?.value ?? "{}").fail === ` + webtest.Encode(markup))
	p.fill("textarea", "{")
	p.press("dialog button", "Replay")
	p.see("dialog .alert", "not JSON")
	p.checkAccessibility("form")
	p.fill("textarea", `{"say":"fixed"}`)
	p.press("dialog button", "Replay")
	s.Await("/api/v1/jobs/"+url.PathEscape(markup), `{"state":"complete","result":"fixed"}`)
	p.see(".empty", "No dead letters")
}

func (b browser) testRuntimeSchedules(t *testing.T) {
	s := webtest.NewSite(t)
	p := b.open(s, "schedules")
	p.press("td button", "Pause")
	s.Await("/api/v1/schedules/leap", `{"paused":true}`)
	p.seeCount("td button", 2) // neither Edit nor Delete
	p.press("button", "New schedule")
	p.fill("dialog [name=name]", "Acme")
	p.fill("dialog [name=type]", markup)
	p.fill("[name=cron]", "never")
	p.fill("[name=meta]", `{"tenantId":"acme"}`)
	const payload = "{\n  \"a\": 10.0,\t\"b\" : [ \"<\" ]\n}"
	p.fill("[name=payload]", payload)
	p.press("dialog button", "Save")
	p.see("dialog .alert", "cron")
	p.checkAccessibility("form")
	p.fill("[name=cron]", "0 0 29 2 *")
	p.press("dialog button", "Save")
	p.see("td small", markup)
	p.checkAccessibility("list")
	p.press("td button", "Edit")
	p.fill("[name=cron]", "")
	p.fill("[name=every]", "24h")
	p.press("dialog button", "Save")
	p.see("td", "every ")
	s.Expect("GET /api/v1/schedules/Acme", "", webtest.Encode(object{"type": markup, "meta": object{"tenantId": "acme"}}))
	run := webtest.Decode[struct {
		JobID string `json:"job_id"`
	}](t, s.Call("POST /api/v1/schedules/Acme/run", "", http.StatusOK))
	s.AwaitRuns(run.JobID, payload)

	for i := range 30 {
		s.Call(fmt.Sprint("PUT /api/v1/schedules/filler-", i), `{"type":"x","cron":"0 0 29 2 *"}`, http.StatusOK)
	}
	p.press("a", "Next page")
	p.seeCount("tbody tr", 7)
	p.keys("[name=q]", "", "acme\r")
	p.see("tbody tr:only-child", "Acme")
	p.press("td button", "Delete")
	p.press("dialog button", "Delete")
	p.see(".empty", "No matching schedules")
}

func (b browser) testDroppedTicks(t *testing.T) {
	lab := webtest.RedisLab(t, "state: {transport: redis}\nschedules: {hourly: {every: 1h, process: play, type: scheduled, missed: skip}}\n")
	position := state.RedisKey("consumer:state", state.Key("schedule", "hourly", fmt.Sprintf("||%d", time.Hour)))
	lab.Client.Set(t.Context(), position, time.Now().Add(-5*time.Hour).UnixMilli(), 0)
	p := b.open(webtest.StartSite(t, lab, admin.HandlerOptions{}), "schedules")
	p.see("small.error", "ticks dropped, the last due")
	p.see("small.error", "no host was running")
}

func (b browser) testWaitReasonAndReschedule(t *testing.T) {
	lab := webtest.RedisLab(t, webtest.WithTracking+webtest.WithSchedule)
	lab.Edit("queue: play", "queue: play, "+webtest.LimitByTenant)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Run("owner", "mail", webtest.Script{Steps: 1}, "active")
	s.Run("j", "mail", webtest.Script{}, "delayed")
	p := b.open(s, "job?id=j")
	p.see(".note", "It is due in")
	p.press("button", "Reschedule")
	p.checkAccessibility("form")
	p.fill("[name=at]", "2020-01-01T00:00")
	p.press("dialog button", "Reschedule")
	p.see(".note", "The limit is 1 at once per meta.tenantId")
	p.press(".note a", "busiest keys")
	p.see("[data-label=Running]", "1 of 1")
	p.visit("") // the broker counts both jobs as in flight
	p.seeTile("Running", 1)
	p.seeTile("Ready", 1)
	s.Steps <- struct{}{}
	s.AwaitState("j", "complete")
}

func (b browser) testExactFilters(t *testing.T) {
	s := webtest.NewSite(t)
	for id, cause := range map[string]string{"a": "acme", "b": "acme-eu", "c": "acme"} {
		s.Run(id, "mail", webtest.Script{Fail: cause}, "dead")
	}
	p := b.open(s, "jobs")
	p.keys("[name=where]", "", "payload.fail=acme\r")
	p.see(".card", "2 shown")
	p.checkAccessibility("jobs-where")
	p.press("button", "Retry all matching")
	p.see("dialog", "Retry 2 jobs?")
	p.press("dialog button", "Retry")
	p.see(".toast", "Retried 2 jobs")

	p.visit("dead-letters?where=payload.fail%3Dacme-eu")
	p.see(".card", "1 shown")
	p.checkAccessibility("dead-letters-where")
	p.press("button", "Purge all matching")
	p.see("dialog", "Purge 1 dead letter")
	p.press("dialog button", "Purge")
	p.see(".empty", "No matching dead letters")
}
