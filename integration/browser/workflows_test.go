package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/processes/admin"
	"github.com/goconsumer/consumer/transport/all"
)

func (b browser) testWorkflows(t *testing.T) {
	t.Run("FanOut", b.testWorkflowFanOut)
	t.Run("MarkupOnPhone", b.testWorkflowMarkup)
	t.Run("OpensAtItsFailedStep", b.testWorkflowFailure)
	t.Run("Signals", b.testWorkflowSignals)
	t.Run("Stalled", b.testStalledWorkflow)
	t.Run("Unavailable", b.testWorkflowsUnavailable)
}

// requestCount is JavaScript for the number of requests whose URL contains the word.
func requestCount(word string) string {
	return `performance.getEntriesByType("resource").filter((r) => r.name.includes(` + webtest.Encode(word) + `)).length`
}

func playStep(jobType string, do webtest.Script, needs ...string) object {
	return object{"process": "play", "type": jobType, "payload": do, "needs": append([]string{}, needs...)}
}

func submitWorkflow(s *webtest.Site, id, name string, steps object) {
	s.T.Helper()
	s.Call("POST /api/v1/workflows", webtest.Encode(object{"id": id, "name": name, "steps": steps}), http.StatusCreated)
}

// confirm presses a button of the page, and the one of the same name in its confirmation.
func (p page) confirm(label string) {
	p.t.Helper()
	p.press(".page-header button", label)
	p.press("dialog button", label)
}

// openStep follows a link to a step's dialog. press sends Enter as separate events: the first would
// open the dialog, and the second could reach its Close button.
func (p page) openStep(selector, text string) {
	p.t.Helper()
	p.keys(selector, text, "")
	p.eval(`document.activeElement.click(); ""`)
}

// testWorkflowFanOut adds 1,000 steps while the page is open, and cancels and retries them.
func (b browser) testWorkflowFanOut(t *testing.T) {
	s := webtest.StartSite(t, webtest.RedisLab(t, "state: {transport: redis}"), admin.HandlerOptions{})
	p := b.open(s, "workflows")
	p.see(".empty", "No workflows yet")
	p.checkAccessibility("empty")
	cleanup := playStep("clean", webtest.Script{Steps: 1}, "join")
	cleanup["when"] = "always"
	submitWorkflow(s, "video", "encode", object{
		"split": playStep("split", webtest.Script{Steps: 1}), "join": playStep("join", webtest.Script{}, "split"), "cleanup": cleanup,
	})
	p.see(".tabs a", "Running 1")
	p.until(requestCount("dagre") + " === 0")
	p.press("td a", "encode")
	p.see(".node", "Running")
	p.seeCount(".node", 3)

	parts := object{}
	for i := range 1000 {
		parts[fmt.Sprintf("part-%03d", i)] = playStep("part", webtest.Script{})
	}
	response := s.Send("POST /api/v1/workflows/video/steps", webtest.Encode(object{"parent": "split", "steps": parts}))
	if body := s.Read(response); response.StatusCode >= 300 {
		t.Fatalf("add steps: %s %s", response.Status, body)
	}
	p.see(".node", "1,000\u00a0waiting")
	p.seeCount(".node", 4)
	p.until(`new Set([...document.querySelectorAll(".node")].map((node) => node.offsetLeft)).size === 4`)
	p.seeCount(".edge.added", 1)
	p.press(".node", "1,000 steps")
	p.see("tbody tr:first-child", "part-000")
	p.see(".steps:focus", "")
	p.press(".pager a", "Next page")
	p.see("tbody tr:first-child", "part-025")

	p.confirm("Cancel workflow")
	p.see(".workflow-summary .badge", "Stopping")
	p.until(element(".node", "cleanup") + `.textContent.includes("Running")`)
	p.checkAccessibility("stopping")
	p.confirm("Force cancel")
	p.see(".workflow-summary .badge", "Cancelled")
	p.confirm("Retry")
	p.see(".workflow-summary .badge", "Running")
	close(s.Steps)
	p.see(".node", "1,000\u00a0succeeded")
	p.see(".workflow-summary .badge", "Succeeded")
	p.seeCount(".page-header button", 0)
}

// testWorkflowMarkup follows a failure from the list to its job, with markup in every field that users supply.
func (b browser) testWorkflowMarkup(t *testing.T) {
	s := webtest.StartSite(t, webtest.RedisLab(t, webtest.WithTracking+"state: {transport: redis}"), admin.HandlerOptions{})
	first, second := "1"+markup, "2"+markup
	steps := object{first: playStep(markup, webtest.Script{Say: markup}), second: playStep(markup, webtest.Script{Fail: markup}, first)}
	for i := range 9 {
		steps[fmt.Sprint("later-", i)] = playStep(markup, webtest.Script{}, second)
	}
	submitWorkflow(s, markup, markup, steps)
	s.Await("/api/v1/workflows/"+url.PathEscape(markup), `{"state":"failed"}`)
	p := b.open(s, "workflows?state=failed")
	p.do(chromedp.EmulateViewport(390, 844))
	if p.eval("document.documentElement.dataset.theme") != "dark" {
		p.press(`[aria-label="Switch theme"]`, "")
	}
	check := func(name string, selectors ...string) {
		t.Helper()
		for _, selector := range selectors {
			p.see(selector, markup)
		}
		p.seeCount(".injected", 0)
		p.checkAccessibility(name)
	}
	check("list", "td a", "td code")
	p.press("td a", markup)
	p.see(".node", "9\u00a0skipped")
	check("workflow", "h1", ".alert", ".node b", ".node small", "td a", "option")
	p.keys("[name=state]", "", "f")
	p.see("tbody tr:only-child", second)
	p.openStep(".alert a", "Show the step")
	check("step", "dialog h2", "dialog dd", "dialog pre.error")
	p.press("dialog button", "×")
	p.see(".alert a:focus", "")
	p.seeCount("dialog", 0)
	p.openStep(".node", first)
	p.press("dialog button", "Decode escapes")
	p.see("dialog pre .string", markup)
	p.press("dialog dd a", "wf_")
	p.press(".summary a", markup)
	p.see(".workflow-summary .badge", "Failed")
	p.seeCount(".injected", 0)
}

// testWorkflowFailure has the last of 40 like steps fail, at the end of a chain that is longer than the screen.
func (b browser) testWorkflowFailure(t *testing.T) {
	s := webtest.StartSite(t, webtest.RedisLab(t, "state: {transport: redis}"), admin.HandlerOptions{})
	steps := object{"stage-0": playStep("stage", webtest.Script{})}
	for i := 1; i < 10; i++ {
		steps[fmt.Sprint("stage-", i)] = playStep("stage", webtest.Script{}, fmt.Sprint("stage-", i-1))
	}
	for i := range 39 {
		steps[fmt.Sprintf("part-%02d", i)] = playStep("part", webtest.Script{}, "stage-9")
	}
	steps["part-39"] = playStep("part", webtest.Script{Fail: "no disk"}, "stage-9")
	submitWorkflow(s, "w", "import", steps)
	s.Await("/api/v1/workflows/w", `{"state":"failed"}`)
	p := b.open(s, "workflow?id=w")
	p.seeOnScreen(".node[data-tone=red]", "40 steps")
	p.auditBoth("graph")
	p.seeOnScreen(".node[data-tone=red]", "40 steps")
	p.press(".node", "40 steps")
	p.until(`location.hash.includes("type=part")`)
	p.see("tbody tr:first-child", "part-39")
	p.see("tbody tr:nth-child(2)", "part-00")
	p.openStep("td a", "part-39")
	p.see("dialog", "no disk")
	p.auditBoth("step")
	id := p.eval(`document.querySelector("dialog code").textContent`)
	p.press("dialog button", "Retry")
	p.press("dialog .danger", "Retry")
	p.seeCount("dialog", 0)
	s.AwaitRuns(id, `{"fail":"no disk"}`, `{"fail":"no disk"}`)
}

func (b browser) testStalledWorkflow(t *testing.T) {
	lab := webtest.RedisLab(t, "state: {transport: redis}")
	before := lab.ReadConfig()
	lab.Edit("processes:\n", "processes:\n  old: {transport: redis, queue: old}\n")
	client, err := consumer.LoadClient(lab.ConfigFile, all.Transports())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := client.SubmitWorkflow(t.Context(), consumer.Workflow{ID: "w", Steps: consumer.Step("a", "old", "t", webtest.Script{})}); err != nil {
		t.Fatal(err)
	}
	lab.Configure(before)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	e2e.Eventually(t, 2*time.Minute, "the workflow is stalled", func() bool {
		status, err := client.Workflow(t.Context(), "w")
		return err == nil && status.StalledProcess == "old"
	})

	p := b.open(s, "workflows")
	p.keys("[name=q]", "", "other\r")
	p.see(".empty", "No matching workflows")
	p.visit("workflows?q=W")
	p.see("td a", "w")
	p.checkAccessibility("search")
	p.seeCount(".tabs .count", 0) // the totals ignore a search
	p.visit("workflows")
	p.press(".tabs a", "Stalled 1")
	p.see(`.tabs [aria-current="true"]`, "Stalled") // the search result had the same row
	p.see("tbody tr:only-child", "no live host runs process old")
	p.press("td a", "w")
	p.see(".workflow-summary .badge", "Stalled")
	p.see(".alert", "consumer reassign --from=old")
	p.checkAccessibility("stalled")
	s.Call("POST /api/v1/workflows/w/retry", `{"process":"play"}`, http.StatusOK)
	p.see(".workflow-summary .badge", "Succeeded")
}

func (b browser) testWorkflowsUnavailable(t *testing.T) {
	t.Run("NoStateStore", func(t *testing.T) {
		p := b.open(webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{}), "workflows")
		p.see(".empty", "Workflows need a state store")
	})
	t.Run("ReadOnly", func(t *testing.T) {
		lab := webtest.RedisLab(t, "state: {transport: redis}")
		submitWorkflow(webtest.StartSite(t, lab, admin.HandlerOptions{}), "held", "", object{"hold": playStep("hold", webtest.Script{Steps: 1})})
		p := b.open(webtest.StartSite(t, lab, admin.HandlerOptions{ReadOnly: true}), "workflow?id=held&step=hold")
		p.see("dialog", "wf_")
		p.seeCount(".page-header button, dialog a", 0) // without tracking, the job has no page
		p.visit("workflow?id=unknown")
		p.see("h1", "Workflow not found")
	})
}
