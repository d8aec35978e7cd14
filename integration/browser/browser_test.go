package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// browser is a headless Chromium with one tab. The tests mostly wait, so several groups of them run at once, each in its own.
type browser struct {
	ctx context.Context
	axe string // the source of axe-core
}

func startBrowser(t *testing.T) browser {
	testenv.NotShort(t)
	t.Parallel()
	axe, err := os.ReadFile(os.Getenv("CONSUMER_TEST_AXE"))
	if err != nil {
		testserver.Missing(t, "browser", "the browser tests need Chromium and axe-core: run make test-browser")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.DisableGPU, chromedp.WSURLReadTimeout(webtest.Patience),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("force-prefers-reduced-motion", true), chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0)) // Chromium's sandbox refuses root
	if path, err := exec.LookPath(os.Getenv("CONSUMER_TEST_CHROMIUM")); err == nil {
		options = append(options, chromedp.ExecPath(path))
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	ctx, closeTab := chromedp.NewContext(allocator)
	t.Cleanup(closeTab)
	testenv.Must(t, chromedp.Do(ctx, chromedp.Navigate("about:blank")))
	return browser{ctx, string(axe)}
}

// page is the dashboard of one site. Each site has its own port, and so its own storage.
type page struct {
	browser
	t *testing.T
}

// watchProblems collects script errors, and whatever the content security policy blocked.
const watchProblems = `
	window.problems = [];
	addEventListener("error", (e) => problems.push(e.message));
	addEventListener("unhandledrejection", (e) => problems.push(String(e.reason)));
	new ReportingObserver((all) => problems.push(...all.map((r) => JSON.stringify(r.body))), {types: ["csp-violation"], buffered: true}).observe();
	window.match = (selector, text) => [...document.querySelectorAll(selector)].find((e) => e.textContent.includes(text));`

// open shows a route. It signs in first if the site has no configured token.
func (b browser) open(s *webtest.Site, route string) page {
	if s.Token == e2e.MadeToken() {
		page{b, s.T}.do(chromedp.Navigate(s.Base+"/#token="+s.Token), chromedp.Navigate("about:blank"))
	}
	return b.openURL(s.T, s.Base+"/#/"+route)
}

func (b browser) openURL(t *testing.T, url string) page {
	p := page{b, t}
	p.do(chromedp.EmulateViewport(1280, 800), chromedp.Navigate(url))
	p.eval(watchProblems + `""`)
	t.Cleanup(func() {
		if problems := p.eval(`problems.join("\n")`); problems != "" {
			t.Error(problems)
		}
		p.do(chromedp.Navigate("about:blank"))
	})
	return p
}

func result[T any](p page, action chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, webtest.Patience)
	defer cancel()
	value, err := chromedp.Run(ctx, action)
	testenv.Must(p.t, err)
	return value
}

func (p page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	result(p, chromedp.Steps(steps...))
}

// eval runs a script whose value is a string, or a promise of one.
func (p page) eval(script string) string {
	p.t.Helper()
	return result(p, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
}

func (p page) visit(route string) { p.eval("location.hash = " + webtest.Encode("#/"+route)) }

// until waits for a JavaScript condition.
func (p page) until(condition string) {
	p.t.Helper()
	for deadline := time.Now().Add(webtest.Patience); p.eval("String(Boolean("+condition+"))") != "true"; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			p.t.Fatalf("%s is still false on this page:\n%s", condition, p.eval("document.body.innerText"))
		}
	}
}

// element is JavaScript for the first match of a selector that contains the text.
func element(selector, text string) string {
	return "match(" + webtest.Encode(selector) + "," + webtest.Encode(text) + ")"
}

func (p page) see(selector, text string) {
	p.t.Helper()
	p.until(element(selector, text))
}

func (p page) seeCount(selector string, n int) {
	p.t.Helper()
	p.until(fmt.Sprintf("document.querySelectorAll(%s).length === %d", webtest.Encode(selector), n))
}

// keys types into an element. Every test works the page by keyboard, so a control that is
// hidden or cannot take the focus fails.
func (p page) keys(selector, text, keys string) {
	p.t.Helper()
	p.until(`((e) => e && e.ariaDisabled !== "true" && (e.focus(), document.activeElement === e))(` + element(selector, text) + ")")
	p.do(chromedp.KeyEvent(keys))
}

// fill replaces the value of a field.
func (p page) fill(selector, value string) {
	p.t.Helper()
	p.see(selector, "")
	p.eval(element(selector, "") + ".value = " + webtest.Encode(value))
}

// seeTile waits until the tile with the label shows a number.
func (p page) seeTile(label string, n int) {
	p.t.Helper()
	p.until(fmt.Sprintf("%s === %d", tile(label), n))
}

// tile is JavaScript for the number on a tile.
func tile(label string) string {
	return "Number(" + element(".tiles dt", label) + `?.nextElementSibling.firstChild.textContent.replaceAll(",", ""))`
}

// reload loads the page again, and keeps the problems seen so far.
func (p page) reload() {
	p.t.Helper()
	problems := p.eval("JSON.stringify(problems)")
	p.do(chromedp.Navigate(p.eval(`location.href.replace(/(\?\d+)?#/, "?" + Date.now() + "#")`)))
	p.eval(watchProblems + "problems.push(..." + problems + `);""`)
}

// press activates a link or button.
func (p page) press(selector, text string) {
	p.t.Helper()
	p.keys(selector, text, "\r")
}

// doubleClick clicks twice with the mouse, and waits for the result of the first click in between. It returns when no action runs.
func (p page) doubleClick(selector, text, result string) {
	p.t.Helper()
	p.keys(selector, text, "")
	center := webtest.Decode[[2]float64](p.t, p.eval(`((box) => JSON.stringify([box.x + box.width / 2, box.y + box.height / 2]))(document.activeElement.getBoundingClientRect())`))
	p.do(chromedp.MouseClickXY(center[0], center[1]))
	p.until(result)
	const isIdle = `!document.querySelector("[aria-disabled=true]")`
	p.until(isIdle)
	p.do(chromedp.MouseClickXY(center[0], center[1], chromedp.ClickCount(2)))
	p.until(isIdle)
}

// seeOnScreen waits until an element is within the window.
func (p page) seeOnScreen(selector, text string) {
	p.t.Helper()
	p.until(`((box) => box && box.top >= 0 && box.bottom <= innerHeight && box.left >= 0 && box.right <= innerWidth)(` + element(selector, text) + `?.getBoundingClientRect())`)
}

// checkAccessibility fails on a serious axe-core violation or horizontal overflow. If
// CONSUMER_TEST_SCREENSHOTS names a directory, it also saves a screenshot there.
func (p page) checkAccessibility(name string) {
	p.t.Helper()
	if p.eval("typeof axe") == "undefined" {
		p.eval(p.axe + `;""`)
	}
	if found := p.eval(`axe.run({resultTypes: ["violations"]}).then(({violations}) => violations
		.filter((v) => ["serious", "critical"].includes(v.impact))
		.map((v) => [v.id, v.nodes[0].html, v.nodes[0].failureSummary].join(": ")).join("\n"))`); found != "" {
		p.t.Errorf("%s: %s", name, found)
	}
	p.until(`[...document.querySelectorAll("html, .table, dialog")].every((e) => e.scrollWidth <= e.clientWidth)`)
	if dir := os.Getenv("CONSUMER_TEST_SCREENSHOTS"); dir != "" {
		file := strings.ReplaceAll(p.t.Name(), "/", "-") + "-" + name + ".png"
		testenv.Must(p.t, os.WriteFile(filepath.Join(dir, file), result(p, chromedp.CaptureScreenshot()), 0o644))
	}
}
