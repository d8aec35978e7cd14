package browser

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/processes/admin"
)

// testFleet watches three hosts through serve. The state store is a Redis of its own.
func (b browser) testFleet(t *testing.T) {
	const jobs = 600
	store := testredis.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	lab := e2e.NewRedisAdmin(t)
	lab.Edit("transports:\n", fmt.Sprintf("state: {transport: state}\ntransports:\n  state: {url: %q}\n", store.URL()), "lease: 2s", "lease: 1m")
	cli, address := e2e.CLI{Lab: lab, Binary: e2e.Worker}, e2e.FreeAddress(t)
	serve := func() *e2e.Program {
		server := lab.Start(e2e.Worker, nil, "serve", "--listen="+address)
		e2e.AwaitReadiness(t, address, http.StatusOK, webtest.Patience)
		return server
	}
	server := serve()
	p := b.open(&webtest.Site{Client: webtest.Local(t, address)}, "hosts")
	p.see(".empty", "No hosts")
	ids := lab.Push("play", "play.job", 0, 1, func(int) string { return "{}" })
	p.see(".alert", "play has 1 job and no live worker")
	p.checkAccessibility("no-hosts")
	hosts := []*e2e.Program{cli.Work(), cli.Work(), cli.Work()}
	p.seeTile("Live", 3)

	p.visit("processes")
	p.press("[aria-label='All hosts'] button", "Pause")
	p.see(".note", "Paused on all hosts. 3 of 3 hosts complied")
	p.see(".state", "paused3 hosts")
	p.seeCount("[aria-label='This host']", 0)
	p.press("button", "Set concurrency")
	p.fill("[name=concurrency]", "2")
	p.press("dialog button", "Apply")
	p.see(".note", "Paused and concurrency 2 on all hosts. 3 of 3")
	p.checkAccessibility("overrides")
	ids = append(ids, lab.Push("play", "play.job", 1, jobs-1, func(int) string { return `{"ms":5}` })...)
	p.press("button", "Resume")
	p.see("dd", " of 6")
	p.press("button", "Reset concurrency")
	p.seeCount(".note", 0)
	lab.AwaitSuccess(webtest.Patience, ids...)
	seeTotal := func() {
		t.Helper()
		p.visit("history")
		ran := len(lab.ReadLedger())
		p.until(fmt.Sprintf("Math.abs(%s - %d) <= 0.02 * %[2]d", tile("Completed"), ran))
	}
	webtest.Local(t, address).Await("/api/v1/history", fmt.Sprintf(`{"total":{"completed":%d}}`, len(lab.ReadLedger())))
	seeTotal()

	p.visit("hosts")
	hosts[0].Kill()
	killed := time.Now()
	p.until(element("tbody tr", "pid "+strconv.Itoa(hosts[0].Cmd.Process.Pid)) + `?.querySelector(".badge").textContent === "lost"`)
	t.Logf("the killed host was marked after %s", time.Since(killed))
	if e2e.Acceptance && time.Since(killed) > 15*time.Second {
		t.Error("want at most 15 s")
	}
	p.seeTile("Live", 2)
	p.checkAccessibility("lost")

	store.Kill()
	p.see(".alert", "The state store is not answering")
	p.checkAccessibility("outage")
	store.Restart()
	p.seeCount(".alert", 0)
	p.seeTile("Live", 2)

	hosts[1].Stop(webtest.Patience)
	hosts[2].Stop(webtest.Patience)
	server.Kill()
	store.Stop()
	store.Restart()
	serve()
	p.reload()
	seeTotal()
	p.visit("")
	p.see(".badge", "no worker")
	// These points predate the page: it has had one sample a second since the reload.
	p.until(`document.querySelector(".chart")?.dataset.points > 3 + performance.now() / 1000`)
}

func (b browser) testOneHost(t *testing.T) {
	s := webtest.StartSite(t, webtest.RedisLab(t, ""), admin.HandlerOptions{})
	p := b.open(s, "")
	for _, route := range []string{"", "hosts", "history", "processes"} {
		p.visit(route)
		p.see("[aria-current=page][href='#/"+route+"']", "")
		p.see(".note", "one host")
	}
	p.press("[aria-label='All hosts'] button", "Pause")
	p.see(".toast", "Paused play on all hosts")
	p.see(".state", "pausedthis host")
	p.press("[aria-label='This host'] button", "Set concurrency")
	p.fill("[name=concurrency]", "3")
	p.press("dialog button", "Apply")
	p.see(".note", "Concurrency 3 on this host")
	p.checkAccessibility("processes")
}

func (b browser) testEmptyPages(t *testing.T) {
	p := b.open(webtest.StartSite(t, webtest.RedisLab(t, webtest.WithTracking+"state: {transport: redis}"), admin.HandlerOptions{}), "")
	p.do(chromedp.EmulateViewport(390, 844))
	for route, text := range map[string]string{"failures": "No failures", "history": "No jobs in this period", "schedules": "No schedules"} {
		p.visit(route)
		p.see(".empty", text)
		p.checkAccessibility(route)
	}
}
