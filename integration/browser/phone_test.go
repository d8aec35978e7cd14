package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
)

// auditBoth checks a page on a desktop, and then on a phone.
func (p page) auditBoth(name string) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(1280, 800))
	p.checkAccessibility(name)
	p.do(chromedp.EmulateViewport(390, 844))
	p.checkAccessibility(name + "-phone")
}

func (b browser) testASilencedProblemHidesNoActiveOne(t *testing.T) {
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(chat.Close)
	lab := e2e.NewRedisAdmin(t)
	lab.Append(fmt.Sprintf("state: {transport: redis}\ntracking: {transport: redis}\nnotify: {url: %q}\n", chat.URL))
	host := e2e.CLI{Lab: lab, Binary: e2e.Worker}.Work()
	api := webtest.Local(t, host.AdminAddr())
	api.Call("POST /api/v1/jobs", `{"type":"play.job","payload":{"do":["FAIL"]}}`, http.StatusCreated)
	p := b.open(&webtest.Site{Client: api}, "")
	p.see(".problems .alert", "died in process play")
	api.Call("POST /api/v1/fleet/processes/play/pause", "", http.StatusOK)
	p.seeCount(".problems .alert", 2)
	p.press(".problems button", "Silence")
	p.press("dialog button", "Silence")
	p.see(".problems .alert", "silenced until")
	p.auditBoth("overview")
	p.until(`[...document.querySelectorAll(".problems .alert")].filter((e) => e.offsetHeight).map((e) => e.textContent.includes("silenced until")).join() === "false"`)
}

func (b browser) testJobsComeFirstOnAPhone(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run("done", "mail", webtest.Script{}, "complete")
	s.Run("again", "mail", webtest.Script{Retry: "busy"}, "failed")
	s.Run("later", "sms", webtest.Script{}, "delayed")
	p := b.open(s, "jobs")
	p.seeCount("tbody tr", 3)
	p.auditBoth("jobs")
	p.until(`document.querySelector("tbody").getBoundingClientRect().top < innerHeight * 0.4`)

	p.press(".filters button", "More filters")
	p.keys(".filters [name=type]", "sms", "s")
	p.seeCount("tbody tr", 1)
	p.reload()
	p.until(`document.querySelector(".filters [name=type]")?.offsetHeight > 0`)
	p.checkAccessibility("filtered-phone")
}

func (b browser) testJobList(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run("done", "mail", webtest.Script{}, "complete")
	s.Run("again", "sms", webtest.Script{Retry: "busy"}, "failed")
	p := b.open(s, "jobs")
	p.see("tbody tr", "runs in ")
	p.until(`/^(< )?\d.* m?s$/.test(` + element("tbody tr", "Completed") + `.querySelector("[data-label='Run time']").textContent)`)

	p.see("button", "Remove all")
	p.until("!" + element("button", "Retry all"))
	p.visit("jobs?state=complete")
	p.seeCount("tbody tr", 1)
	p.see("button", "Remove all matching")
	p.until("!" + element("button", "Retry all"))
	p.keys("tbody [type=checkbox]", "", " ")
	p.see("button", "Retry selected")

	p.eval(`{ const now = Date.now; Date.now = () => now() + 2 * 3600_000; }; ""`) // The retry is due in an hour.
	p.visit("jobs?state=failed")
	p.see("tbody tr", "due for ")
	p.see("button", "Retry all matching")
}
