package browser

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

func (b browser) testSupport(t *testing.T) {
	s := webtest.CustomerSite(t, e2e.Open(t, "Redis"), webtest.OrderedQueues+", concurrency_limit: {limit: 5, by: payload.email}", "")
	s.AddCustomer()
	p := b.open(s, "jobs")
	p.signIn("support")
	p.see(".note", "Your token shows only payload.orderId")
	for _, page := range [][2]string{
		{"", "problem of the kind"}, {"jobs?where=payload.orderId%3D4711", "rescheduled"}, {"job?id=dead", "4711"}, {"workflows", "ended"},
		{"workflow?id=flow", "approve"}, {"dead-letters?process=play", "oldest first"}, {"history", "History"}, {"hosts", "busy"},
		{"processes", "(hidden "}, {"schedules", "yearly"}, {"audit", "cancel-jobs"}, {"failures", "largest first"},
	} {
		p.visit(page[0])
		p.see("main", page[1])
		p.seeCount(".loading", 0)
		text := p.eval("document.body.innerHTML")
		wrong := regexp.MustCompile(webtest.Marker + "|Could not|undefined|NaN").FindString(text)
		if wrong != "" {
			t.Errorf("page %q shows %q", page[0], wrong)
		}
		name, _, _ := strings.Cut(page[0], "?")
		p.checkAccessibility(cmp.Or(name, "overview"))
	}
	p.press(`td a[href*="dead-letters"]`, "")
	p.press("td button", "mail")
	p.see("dialog", "4711")
	p.visit("jobs")
	p.press("button", "Open by id")
	p.keys("[name=id]", "", "retrying\r")
	p.see("main", "Why it waits")
	s.Expect("GET /api/v1/audit?kind=refused", "", `{"items":[]}`)
}

func (b browser) testSupportFollowsACount(t *testing.T) {
	s := webtest.CustomerSite(t, e2e.Open(t, "Redis"), webtest.PlainQueues, "")
	for id, cause := range map[string]string{"a": "no disk", "b": "no disk", "c": "no disk", "d": "no disk", "e": "bounced"} {
		publish(s, id, `{"fail":"`+cause+`"}`)
	}
	publish(s, "f", `{"retry":"bounced"}`)
	publish(s, "g", `{"retry":"busy"}`)
	s.Await("/api/v1/failures", `{"groups":[{"dead":4},{"dead":1,"failing":1},{"failing":1}]}`)
	p := b.open(s, "failures")
	p.signIn("support")
	p.press("[data-label=Dead] a", "4")
	p.see(".card header", "4 shown")
	p.visit("failures")
	p.press("[data-label=Dead] a", "1")
	p.see("tbody tr:only-child code", "e")
	p.visit("dead-letters?process=play")
	p.see(".card header", "5 shown")
	p.keys("[name=id]", "", " c \r")
	p.see("tbody tr:only-child code", "c")
	p.press("td button", "mail")
	p.see("dialog", "The payload is hidden")
	p.visit("failures")
	p.press("[data-label=Retrying] a", "1")
	p.see(".tabs a", "Retrying 1")
	p.see("tbody tr:only-child", "Retrying")
	p.press("button", "Open by id")
	p.keys("dialog [name=id]", "", " f \r")
	p.see(".card", "The payload is hidden")
	p.auditBoth("job")
}
