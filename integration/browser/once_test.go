package browser

import (
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

func (b browser) testDoubleClick(t *testing.T) {
	s := webtest.NewSite(t)
	p := b.open(s, "schedules")
	p.doubleClick("td button", "Run now", element(".toast a", ""))
	s.Await("/api/v1/jobs", `{"items":[{"type":"scheduled","state":"complete"}]}`)
	p.doubleClick("td button", "Pause", element("td button", "Resume"))
	s.Expect("GET /api/v1/schedules/leap", "", `{"paused":true}`)
	p.auditBoth("schedules")

	p.eval("{ const button = " + element("td button", "Run now") + `; button.click(); button.click(); }; ""`)
	p.press(".toast a", "")
	p.see(".summary .badge", "Completed")
	s.Expect("GET /api/v1/jobs", "", `{"items":[{},{}]}`)

	// The second click lands on the button of the row that has moved up.
	s.RunToDeadLetter("first")
	s.RunToDeadLetter("second")
	p.do(chromedp.EmulateViewport(1280, 800))
	p.visit("dead-letters")
	p.see(".card header", "2 shown")
	p.doubleClick("td button", "Replay", element(".card header", "1 shown"))
	s.AwaitState("first", "complete")
	s.Expect("GET "+webtest.DeadPath, "", `{"items":[{"id":"second"}]}`)
}

func (b browser) testOneIDDiesSeveralTimes(t *testing.T) {
	s := webtest.TenantsSite(t)
	payloads := []string{`{"fail":"no","say":"one"}`, `{"fail":"no","say":"two"}`, `{"fail":"no","say":"three"}`, `{"fail":"no","say":"four"}`}
	for i, payload := range payloads {
		publish(s, "j", payload)
		s.Await(webtest.DeadPath, `{"items":[{}`+strings.Repeat(",{}", i)+`]}`)
	}
	publishWith(s, "j", `{"fail":"elsewhere"}`, `"process":"second"`)
	s.Await("/api/v1/jobs/j?process=second", `{"state":"dead"}`)
	payloads = append(payloads, `{"fail":"elsewhere"}`)

	p := b.open(s, "dead-letters?process=play")
	p.signIn("operate")
	p.see(".card header", "4 shown")
	p.auditBoth("list")
	p.openStep("tr:nth-child(2) td button", "mail")
	p.see("dialog > .json .string", "two")
	p.auditBoth("letter")
	p.press("dialog a", "Attempts and log")
	p.see(".summary a", "play")
	p.seeCount("dialog", 0)

	p.visit("dead-letters?process=play")
	p.keys("tr:nth-child(3) [type=checkbox]", "", " ")
	p.seeCount("tbody :checked", 1)
	p.press("button", "Purge selected")
	p.press("dialog button", "Purge")
	p.see(".card header", "3 shown")

	p.openStep("tr:nth-child(2) td button", "mail")
	p.press("dialog button", "Edit payload")
	p.press("dialog button", "Indent")
	p.auditBoth("edit")
	p.press("dialog button", "Replay")
	payloads = append(payloads, "{\n  \"fail\": \"no\",\n  \"say\": \"two\"\n}")
	s.AwaitRuns("j", payloads...)
	p.see(".card header", "2 shown")

	p.press("tr:nth-child(2) td button", "Replay")
	s.AwaitRuns("j", append(payloads, payloads[3])...)
	s.Await(webtest.DeadPath, `{"items":[{}]}`)
	s.Expect("GET "+webtest.DeadPath+"/j", "", `{"job":{"payload":{"say":"one"}}}`)
}

func (b browser) testNewJob(t *testing.T) {
	s := webtest.TenantsSite(t)
	p := b.open(s, "jobs?process=second")
	p.signIn("main")
	p.press("button", "New job")
	p.keys("dialog [name=type]", "", "  \r")
	p.seeCount("dialog [name=type]:invalid", 1)
	p.fill("dialog [name=type]", " mail ")
	p.keys("dialog [name=delay]", "", "1e30\r")
	p.seeCount("dialog [name=delay]:invalid", 1)
	p.fill("dialog [name=delay]", "")
	p.fill("textarea", exactPayload)
	p.press("dialog button", "Publish")
	p.see(".summary a", "second")
	p.see("pre", `"a": 10.0,
  "b": 1.123456789012345678,
  "c": 1e400,
  "d": {
    "10": 1,
    "2": 2
  },
  "e": "\u00e9<é>\/"`)
	p.press("button", "Decode escapes")
	p.see("pre .string", `"é<é>/"`)
	id := p.eval(`document.querySelector(".page-header code").textContent`)
	s.AwaitRuns(id, exactPayload)
	s.Await("/api/v1/job-counts?type=mail&process=second", `{"dead":1}`)

	p.see(".summary .badge", "Dead")
	p.press(`[aria-label="Exact times"]`, "")
	p.until(`/ 20\d\d, \d\d:\d\d:\d\d$/.test(document.querySelector(".summary time").textContent)`)
	p.auditBoth("job")
	p.visit("jobs")
	p.keys("[name=q]", "", " "+id+" \r")
	p.until(`location.hash.endsWith(` + webtest.Encode("q="+url.QueryEscape(id)) + `)`)
	p.see("tbody tr:only-child", id)
	p.auditBoth("exact-times")
}

func (b browser) testFormsEnd(t *testing.T) {
	var isRevoked atomic.Bool
	s := webtest.CustomerSite(t, e2e.Open(t, "Redis"), webtest.PlainQueues, "")
	publish(s, "j", `{"fail":"no","email":"`+webtest.Customer+`"}`)
	s.AwaitState("j", "dead")
	p := b.open(s.Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if isRevoked.Load() && r.Header.Get("X-Consumer-Token") == "main-secret" {
			r.Header.Set("X-Consumer-Token", "revoked")
		}
		next.ServeHTTP(w, r)
	}), "hosts")
	p.signIn("main")
	p.see("h1", "Hosts")
	for _, button := range []string{"Edit payload", "Remove"} {
		p.visit("job?id=j")
		p.openStep(".page-header button", button)
		p.seeCount("dialog", 1)
		p.eval(`history.back(); ""`)
		p.see("h1", "Hosts")
		p.seeCount("dialog", 0)
	}

	p.visit("job?id=j")
	p.press("button", "Edit payload")
	p.see("dialog", "Edit and replay")
	isRevoked.Store(true)
	p.signIn("support")
	p.see(".card", "The payload is hidden")
	p.seeCount("dialog", 0)
	if strings.Contains(p.eval("document.body.innerHTML"), webtest.Marker) {
		t.Error("support sees the payload")
	}
	s.Expect("GET /api/v1/jobs/j", "", `{"state":"dead","attempts":[{}]}`)
}

func (b browser) testScheduleErrors(t *testing.T) {
	s := webtest.NewSite(t)
	s.Call("PUT /api/v1/schedules/weekly", `{"type":"mail","cron":"0 0 29 2 *","payload":{"a":10.0,"10":1,"2":1e400}}`, http.StatusOK)
	p := b.open(s, "schedules")
	p.do(chromedp.EmulateViewport(390, 600))
	p.press("td button", "Edit")
	p.fill("[name=cron]", "0 9 * * Monday")
	p.keys("[name=cron]", "", "\r")
	p.seeOnScreen("dialog .alert", `the day of the week cannot be "Monday"`)
	p.checkAccessibility("error")
	s.AwaitNewest("change", `{"outcome":"failed","target":{"cron":"0 9 * * Monday"},
		"error":"schedule … is invalid: cron …: the day of the week cannot be …: use 0 to 7 or SUN to SAT"}`)
	p.fill("[name=cron]", "0 9 29 2 *")
	p.press("dialog button", "Save")
	p.see("td code", "0 9 29 2 *")
	run := webtest.Decode[map[string]string](t, s.Call("POST /api/v1/schedules/weekly/run", "", http.StatusOK))
	s.AwaitRuns(run["job_id"], `{"a":10.0,"10":1,"2":1e400}`)

	p.press("td button", "Edit")
	s.Call("PUT /api/v1/schedules/weekly", `{"type":"mail","cron":"0 9 29 2 *","payload":{"v":2}}`, http.StatusOK)
	p.press("dialog button", "Save")
	p.see("dialog .alert", "has changed this schedule meanwhile")
	run = webtest.Decode[map[string]string](t, s.Call("POST /api/v1/schedules/weekly/run", "", http.StatusOK))
	s.AwaitRuns(run["job_id"], `{"v":2}`)
	s.Call("DELETE /api/v1/schedules/weekly", "", http.StatusNoContent)
	p.press("dialog button", "Save")
	p.see("dialog .alert", "may have been deleted")
	s.Call("GET /api/v1/schedules/weekly", "", http.StatusNotFound)
	p.visit("audit")
	p.see("td", "the day of the week cannot be")
	p.auditBoth("audit")
}
