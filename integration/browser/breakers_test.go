package browser

import (
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/processes/admin"
)

// testBreakers follows a breaker that failures open, and one that an operator opens and closes.
func (b browser) testBreakers(t *testing.T) {
	lab := webtest.RedisLab(t, webtest.WithTracking+"state: {transport: redis}\n")
	lab.Edit("queue: play", "queue: play, circuit_breaker: {by: type, failures: 1, probe_interval: 1h}")
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	p := b.open(s, "processes")
	p.press("button", "Pause a key")
	p.fill("dialog [name=key]", "mail")
	p.fill("dialog [name=note]", "<b>maintenance</b>")
	p.press("dialog button", "Open breaker")
	p.see("body", `it knows no type "mail"`)
	p.see("td", "Set by an operator: <b>maintenance</b>")
	s.Await("/api/v1/breakers", `{"items":[{"key":"mail","state":"open"}]}`)

	s.Call("POST /api/v1/jobs", `{"type":"sms","payload":{"retry":"HTTP 503"}}`, http.StatusCreated)
	p.see("td", "Jobs keep failing: HTTP 503")
	p.checkAccessibility("breakers")
	p.do(chromedp.EmulateViewport(390, 844))
	p.checkAccessibility("breakers-phone")
	p.visit("")
	// This job's error is a text of its payload, which a problem leaves out.
	p.see(".problems .alert", `The circuit breaker of process play for "sms" has been open`)
	p.checkAccessibility("breakers-overview-phone")

	p.visit("processes")
	p.see("td", "maintenance")
	// A job that has been held for long is postponed, and does not return at once.
	s.Call("POST /api/v1/jobs", `{"id":"held","type":"mail"}`, http.StatusCreated)
	s.Await("/api/v1/jobs/held", `{"state":"inactive","reason":"circuit breaker"}`)
	p.eval(`[...document.querySelectorAll("tr")].find((row) => row.textContent.includes("maintenance")).querySelector("button").focus(); ""`)
	p.do(chromedp.KeyEvent("\r"))
	s.AwaitState("held", "complete")
}
