package browser

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/webtest"
)

// testWorkflowSignals finds a workflow in the list of those that wait, approves one step and rejects another.
func (b browser) testWorkflowSignals(t *testing.T) {
	s := webtest.TenantsSite(t)
	decline := playStep("decline", webtest.Script{}, markup)
	decline["when"] = "fallback"
	submitWorkflow(s, "other", "", object{"hold": playStep("hold", webtest.Script{Steps: 1})})
	submitWorkflow(s, "w", "order", object{
		"legal": object{"signal": object{"timeout_ms": 86_400_000}}, markup: object{"signal": object{}}, "decline": decline,
	})
	p := b.open(s, "workflows")
	p.signIn("read")
	p.press(".tabs a", "Awaiting signal 1")
	p.see("tbody tr:only-child", "Awaiting signal")
	p.checkAccessibility("list")
	p.press("td a", "order")
	p.see(".signals td a", "legal")
	p.seeCount(".signals button", 0)
	p.press(`[aria-label="Sign out"]`, "")

	p.signIn("approver")
	p.seeCount(".signals button", 4)
	p.seeCount(".page-header button", 0)
	p.checkAccessibility("awaiting")
	p.openStep(".signals tr:last-child button", "Approve")
	p.seeCount("dialog [name=result]:focus", 1)
	p.fill("dialog [name=result]", "{")
	p.press("dialog form button", "Approve")
	p.see("dialog .alert", "not JSON")
	p.fill("dialog [name=result]", `{"n": 9007199254740993}`)
	p.press("dialog form button", "Approve")
	p.seeCount(".signals button", 2)
	s.AwaitNewest("traffic", `{"target":{"step":"legal","decision":"approved"}}`)

	p.do(chromedp.EmulateViewport(390, 844))
	p.openStep(".signals button", "Reject")
	p.see("dialog h2", markup)
	p.seeCount("dialog [name=reason]:focus", 1)
	p.keys("dialog [name=reason]", "", "  \r")
	p.seeCount("dialog [name=reason]:invalid", 1)
	p.fill("dialog [name=reason]", markup)
	p.checkAccessibility("reject")
	p.press("dialog form button", "Reject")
	p.see(".workflow-summary .badge", "Succeeded")
	p.see(".steps .badge", "Failure handled")
	p.see(".node[data-tone=amber]", "Failure handled")
	p.seeCount(".signals, .injected, main [data-tone=red]", 0)
	p.openStep(".node", "legal")
	p.see("dialog dd", "token approver")
	p.see("dialog pre", "9007199254740993")
	s.AwaitNewest("traffic", `{"action":"signal-workflow-step","target":{"decision":"rejected"},"caller":{"via":"dashboard","token":"approver"}}`)
	close(s.Steps)
}
