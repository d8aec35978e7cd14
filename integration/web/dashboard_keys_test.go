//go:build browser

package web

import (
	"net/http"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/processes/admin"
)

// testKeys follows a blocked key to its failing job.
func (b browser) testKeys(t *testing.T) {
	lab := redisLab(t, withTracking)
	lab.Edit("priority: levels", "ordering: key, retry_order: strict")
	s := startSite(t, lab, admin.HandlerOptions{})
	const meta = `"meta":{"partitionKey":"<b>account</b>"}`
	s.call("POST /api/v1/jobs", `{"id":"failing","type":"mail","payload":{"retry":"HTTP 503"},`+meta+`}`, http.StatusCreated)
	s.call("POST /api/v1/jobs", `{"id":"next","type":"mail",`+meta+`}`, http.StatusCreated)
	s.awaitState("failing", "failed")

	p := b.open(s, "processes")
	p.see("td", "<b>account</b>")
	p.see("td", "Blocked")
	p.checkAccessibility("keys")
	p.do(chromedp.EmulateViewport(390, 844))
	p.visit("")
	p.see("td", "<b>account</b>")
	p.checkAccessibility("keys-overview-phone")
	p.press("a", "Open the blocking job")
	p.see("body", "HTTP 503")

	s.call("POST /api/v1/jobs/failing/cancel", "", http.StatusNoContent)
	s.awaitState("next", "complete")
}
