package browser

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/processes/admin"
)

// This is the only test of the default tier.
func TestEverydayTasks(t *testing.T) {
	b := startBrowser(t)
	t.Run("Login", b.testLogin)
	t.Run("LiveCountsAndFilters", b.testLiveCountsAndFilters)
	t.Run("ProgressAndCancel", b.testProgressAndCancel)
	t.Run("ReplayAndPurge", b.testReplayAndPurge)
}

func TestDashboard(t *testing.T) {
	testenv.Full(t)
	b := startBrowser(t)
	t.Run("ReadOnlyWithoutTracking", b.testReadOnlyWithoutTracking)
	t.Run("ListsShowTheCauseOfALongError", b.testLongError)
	t.Run("LoginThroughMiddleware", b.testLoginThroughMiddleware)
	t.Run("SignInLink", b.testSignInLink)
	t.Run("SignInLinkInAnOpenTab", b.testSignInLinkInAnOpenTab)
	t.Run("NamedTokens", b.testNamedTokens)
	t.Run("Support", b.testSupport)
	t.Run("SupportFollowsACount", b.testSupportFollowsACount)
	t.Run("AuditTrail", b.testAuditTrail)
	t.Run("BehindNginx", b.testBehindNginx)
	t.Run("BehindOAuth2Proxy", b.testBehindOAuth2Proxy)
	t.Run("SignsInAgainAfterARefusal", b.testSignsInAgainAfterARefusal)
}

func TestMonitoring(t *testing.T) {
	testenv.Full(t)
	b := startBrowser(t)
	t.Run("Outages", b.testOutages)
	t.Run("AFrozenServerIsLost", b.testFrozenServer)
	t.Run("SearchesStayCurrent", b.testSearchesStayCurrent)
	t.Run("AnIncidentInTwoProcesses", b.testIncidentInTwoProcesses)
	t.Run("ChartsRoundNothing", b.testCharts)
	t.Run("Fleet", b.testFleet)
	t.Run("Incidents", b.testIncidents)
	t.Run("ASilencedProblemHidesNoActiveOne", b.testASilencedProblemHidesNoActiveOne)
	t.Run("JobsComeFirstOnAPhone", b.testJobsComeFirstOnAPhone)
	t.Run("JobListShowsRunTimesAndDueRetriesAndSparesCompletedJobs", b.testJobList)
	t.Run("Breakers", b.testBreakers)
	t.Run("Keys", b.testKeys)
	t.Run("TextDirection", b.testTextDirection)
	t.Run("OneHost", b.testOneHost)
	t.Run("EmptyPages", b.testEmptyPages)
}

func TestActions(t *testing.T) {
	testenv.Full(t)
	b := startBrowser(t)
	t.Run("ADoubleClickActsOnce", b.testDoubleClick)
	t.Run("OneIDDiesSeveralTimes", b.testOneIDDiesSeveralTimes)
	t.Run("NewJob", b.testNewJob)
	t.Run("FormsEnd", b.testFormsEnd)
	t.Run("ScheduleErrorsOnAPhone", b.testScheduleErrors)
	t.Run("BulkActions", b.testBulkActions)
	t.Run("ExactFilters", b.testExactFilters)
	t.Run("StopABulkAction", b.testStopBulkAction)
	t.Run("FailureGroups", b.testFailureGroups)
	t.Run("EditAndReplay", b.testEditAndReplay)
	t.Run("RuntimeSchedules", b.testRuntimeSchedules)
	t.Run("DroppedTicks", b.testDroppedTicks)
	t.Run("WaitReasonAndReschedule", b.testWaitReasonAndReschedule)
	t.Run("LimitsOfSingleKeys", b.testLimitsOfSingleKeys)
	t.Run("Workflows", b.testWorkflows)
	t.Run("MoreTabsThanConnections", b.testMoreTabsThanConnections)
	t.Run("MarkupOnDesktop", func(t *testing.T) { b.testMarkup(t, 1280, "light") })
	t.Run("MarkupOnPhone", func(t *testing.T) { b.testMarkup(t, 390, "dark") })
}

func (b browser) testLogin(t *testing.T) {
	p := b.open(webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{Token: "key"}), "processes")
	p.keys("[name=token]", "", "ke\r")
	p.see(".alert", "The token is not correct")
	p.checkAccessibility("rejected")
	p.keys("[name=token]", "", "y\r")
	p.see("h2", "play")
	p.press(`[aria-label="Sign out"]`, "")
	p.see("h1", "Sign in")
	p.until("sessionStorage.length === 0")
}

func (b browser) testLiveCountsAndFilters(t *testing.T) {
	s := webtest.NewSite(t)
	p := b.open(s, "jobs")
	p.see(".empty", "No jobs yet")
	p.checkAccessibility("empty")
	s.Run("first", "mail", webtest.Script{Say: "pin"}, "complete")
	s.Run("second", "sms", webtest.Script{}, "complete")
	s.Run("third", "mail", webtest.Script{}, "delayed")
	p.seeCount("tbody tr", 3)
	p.press(".tabs a", "Completed 2")
	p.seeCount("tbody tr", 2)
	p.see("option", "sms")
	p.keys("[name=type]", "", "s")
	p.see("tbody tr:only-child", "second")
	p.press(".sidebar a", "Jobs")
	p.seeCount("tbody tr", 3)
	p.keys("[name=q]", "", "pin\r")
	p.see("tbody tr:only-child", "first")

	p.press(".sidebar a", "Overview")
	p.see("[data-label=Delayed]", "1")
	s.Run("fourth", "mail", webtest.Script{}, "delayed")
	p.see("[data-label=Delayed]", "2")
	p.seeCount(".chart canvas", 2)
}

func (b browser) testLongError(t *testing.T) {
	s := webtest.NewSite(t)
	frames := strings.Repeat("  File \"app.py\", line 3, in f\n    f()\n", 200)
	s.Run("a", "mail", webtest.Script{Fail: "Traceback (most recent call last):\n" + frames + "OSError: no disk"}, "dead")
	p := b.open(s, "")
	for route, title := range map[string]string{"jobs": "Jobs", "dead-letters": "Dead letters"} {
		p.visit(route)
		p.see("h1", title)
		p.until(`[...document.querySelectorAll("tbody .clamp")].some((e) => e.textContent === "OSError: no disk")`)
	}
	p.visit("job?id=a")
	p.see(".alert", "OSError: no disk")
	p.auditBoth("job")
	p.seeOnScreen(".summary", "Dead")
	p.until(`document.querySelector(".timeline pre").offsetHeight < innerHeight / 4`)
}

func (b browser) testProgressAndCancel(t *testing.T) {
	s := webtest.NewSite(t)
	p := b.open(s, "jobs")
	p.press("button", "New job")
	p.keys("dialog [name=type]", "", "csv")
	p.keys("textarea", "", `{"steps":4,"n":9007199254740993`)
	p.press("button", "Publish")
	p.see("dialog .alert", "not JSON")
	p.checkAccessibility("form")
	p.keys("textarea", "", "}")
	p.press("button", "Publish")
	p.see("pre", "9007199254740993")
	p.see(".summary", "normal")
	for step := 1; step <= 2; step++ {
		s.Steps <- struct{}{}
		p.see(".ring", fmt.Sprint(25*step, "%"))
		p.see(".log", fmt.Sprint("step ", step))
	}
	p.press("button", "Cancel job")
	p.see(".summary .badge", "Discarded")
	s.Expect("GET /api/v1/jobs", "", `{"items":[{"reason":"cancelled"}]}`)
	p.press("button", "Remove")
	p.press("dialog button", "Remove")
	p.see(".empty", "No jobs yet")
}

func (b browser) testReplayAndPurge(t *testing.T) {
	s := webtest.NewSite(t)
	for _, id := range []string{"a", "b", "c", "d"} {
		s.Run(id, "mail", webtest.Script{Fail: "bounced"}, "dead")
	}
	p := b.open(s, "dead-letters")
	p.press("td button", "Replay")
	s.AwaitState("a", "complete")
	p.seeCount("tbody tr", 3)
	p.keys(`[aria-label="Select c"]`, "", " ")
	p.press("button", "Replay selected")
	s.AwaitState("c", "complete")

	p.press("button", "Purge all")
	p.see("dialog", "Purge 2 dead letters")
	p.checkAccessibility("confirmation")
	p.press(":focus", "Go back")
	p.seeCount("dialog", 0)
	p.press("button", "Purge all")
	p.see("dialog", "Purge 2 dead letters")
	s.Run("unconfirmed", "mail", webtest.Script{Fail: "bounced"}, "dead")
	p.press("dialog button", "Purge")
	p.see("tbody tr:only-child", "unconfirmed")

	p.press("button", "Replay all")
	p.press("dialog button", "Replay")
	p.see(".empty", "No dead letters")
	s.AwaitState("unconfirmed", "complete")
}

func (b browser) testReadOnlyWithoutTracking(t *testing.T) {
	lab := webtest.RedisLab(t, "admin: {read_only: true}")
	lab.Broker.Push(t, "play", []string{markup})
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Await(webtest.DeadPath, `{"items":[{"reason":"malformed"}]}`)
	p := b.open(s, "jobs")
	p.see(".empty", "Job tracking is off")
	p.seeCount("main button", 0)
	p.visit("processes")
	p.see(".badge", "running")
	p.seeCount("main button", 0)
	p.visit("failures")
	p.see("td", "Unreadable messages")
	p.seeCount("td button", 0)
	p.visit("schedules")
	p.see(".empty", "No schedules")
	p.seeCount(".page-header button", 0)
	p.visit("dead-letters")
	p.press("button", "Unreadable message")
	p.see("dialog pre", markup)
	p.seeCount(".danger, [type=checkbox], .injected", 0)
}

func (b browser) testOutages(t *testing.T) {
	s := webtest.NewSite(t)
	s.Lab.Server.Pause()
	p := b.open(s, "")
	p.see("h1", "Overview")
	p.checkAccessibility("waiting")
	s.Lab.Server.Kill()
	p.see(".alert", "transport redis")
	p.see(".badge", "retrying")
	p.see("[data-label=Ready]", "–")
	p.checkAccessibility("broker")
	p.visit("jobs")
	p.see(".alert", "Could not load")
	p.see(".alert", "No job runs")
	s.Lab.Server.Restart()
	p.see(".empty", "No jobs yet")
	p.seeCount(".alert", 0)
	s.ShutDown()
	p.see(".alert", "Connection lost")
	p.checkAccessibility("offline")
}

// markup would add elements if a page parsed it, and is too long for one line on a phone.
var markup = `'><img class=injected src=x onerror=alert(1)></pre>&amp;?#%` + strings.Repeat("w", 40)

// testMarkup shows every page with markup in every field that users supply.
func (b browser) testMarkup(t *testing.T, width int64, theme string) {
	lab := webtest.RedisLab(t, webtest.WithTracking+webtest.WithSchedule+"handlers: {"+`"other `+markup+`": {log: {}}}`)
	lab.Edit("queue: play", `queue: "`+markup+`", `+webtest.LimitByTenant, "type: scheduled", `type: "`+markup+`"`)
	s := webtest.StartSite(t, lab, admin.HandlerOptions{})
	s.Call("POST /api/v1/jobs", webtest.Encode(object{"id": markup, "type": markup, "meta": object{markup: markup}, "payload": webtest.Script{Say: markup, Fail: markup}}), 201)
	s.AwaitState(markup, "dead")
	s.Run("done", markup, webtest.Script{Say: markup}, "complete")
	for _, id := range []string{"owner", "waiter"} {
		s.Call("POST /api/v1/jobs", webtest.Encode(object{"id": id, "type": markup, "meta": object{"tenantId": markup}, "payload": webtest.Script{Steps: 1}}), 201)
		s.AwaitState("owner", "active")
	}
	p := b.open(s, "")
	p.do(chromedp.EmulateViewport(width, 844))
	if p.eval("document.documentElement.dataset.theme") != theme {
		p.press(`[aria-label="Switch theme"]`, "")
	}
	p.seeCount("[data-theme="+theme+"]", 1)
	check := func(name string, selectors ...string) {
		t.Helper()
		for _, selector := range selectors {
			p.see(selector, markup)
		}
		p.seeCount(".injected", 0)
		p.checkAccessibility(name)
	}
	check("overview", "td small")
	p.visit("job?id=done")
	p.press("button", "Decode escapes")
	p.until(element(".card", "Result") + "?.textContent.includes(" + webtest.Encode(markup) + ")")
	p.visit("jobs?q=" + url.QueryEscape(markup))
	check("jobs", "td a", "td small", "td .error", "code.clamp", "option")
	p.press("td a", markup)
	check("job", "h1", ".page-header code", ".alert", ".timeline pre", ".log", "pre .key", "pre .string")
	p.visit("processes")
	check("processes", "dd", "td", "[data-label=Key]")
	p.visit("job?id=waiter")
	check("waiting", ".note")
	p.visit("hosts")
	check("hosts", "td a")
	p.visit("history")
	check("history", "td a", "option")
	p.visit("failures")
	check("failures", "td.title")
	p.press("td button", "Replay")
	check("replay", "dialog p")
	p.press("dialog button", "Go back")
	p.visit("schedules")
	check("schedules", "td small")
	p.visit("dead-letters")
	check("dead-letters", "td button", "td small", ".clamp")
	p.press("td button", markup)
	check("dead-letter", "dialog dd", "dialog .error", "dialog .string")
}
