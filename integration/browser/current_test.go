package browser

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/goconsumer/consumer/integration/internal/webtest"
)

// freezingWriter writes nothing while its lock is taken.
type freezingWriter struct {
	http.ResponseWriter
	frozen *sync.RWMutex
}

func (w freezingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w freezingWriter) Write(data []byte) (int, error) {
	w.frozen.RLock()
	defer w.frozen.RUnlock()
	return w.ResponseWriter.Write(data)
}

func (b browser) testFrozenServer(t *testing.T) {
	var frozen sync.RWMutex
	s := webtest.NewSite(t).Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(freezingWriter{w, &frozen}, r)
	})
	p := b.open(s, "")
	for route, content := range map[string]string{"processes": "redis://", "schedules?q=leap": "leap"} {
		p.visit("hosts")
		p.see("h1", "Hosts")
		p.see(".dot", "Live")
		func() {
			frozen.Lock()
			defer frozen.Unlock()
			p.visit(route)
			p.see(".alert", "Connection lost")
			p.see(".dot", "Offline")
			p.see(".alert", "cannot be reached")
		}()
		p.see("td", content)
		p.seeCount(".alert", 0)
	}
	p.see(".dot", "Live")
}

func (b browser) testSearchesStayCurrent(t *testing.T) {
	s := webtest.NewSite(t)
	s.Run("found", "mail", webtest.Script{Steps: 1, Say: "needle"}, "active")
	s.Run("other", "mail", webtest.Script{}, "complete")
	p := b.open(s, "jobs?q=needle")
	p.see("tbody tr:only-child .badge", "Running")
	for _, tab := range []string{"All 1", "Running 1", "Completed 0"} {
		p.see(".tabs a", tab)
	}
	p.keys("tbody [type=checkbox]", "", " ")
	s.Steps <- struct{}{}
	p.see("tbody tr:only-child .badge", "Completed")

	// A new row would move the selected one.
	s.Run("new", "mail", webtest.Script{Say: "needle"}, "complete")
	p.see(".stale", "Out of date")
	p.see(".tabs a", "Completed 2")
	p.seeCount("tbody tr", 1)
	p.auditBoth("held")
	p.keys("tbody [type=checkbox]", "", " ")
	p.keys("[name=q]", "", "")
	p.seeCount("tbody tr", 2)
	p.seeCount(".stale", 0)

	p.visit("schedules?q=leap")
	p.see("td .badge", "active")
	s.Call("POST /api/v1/schedules/leap/pause", "", http.StatusOK)
	p.see("td .badge", "paused")

	p.visit("dead-letters?q=late")
	p.see(".empty", "No matching dead letters")
	s.RunToDeadLetter("late")
	p.see("td code", "late")
}

func (b browser) testIncidentInTwoProcesses(t *testing.T) {
	s := webtest.TenantsSite(t)
	for i, process := range []string{"play", "play", "play", "second"} {
		publishWith(s, fmt.Sprint("j", i), `{"fail":"no such table"}`, `"process":"`+process+`"`)
	}
	p := b.open(s, "")
	p.signIn("read")
	p.see(".problems .alert", `also "mail" in second; 4 jobs died in all`)
	p.auditBoth("overview")
	p.do(chromedp.EmulateViewport(1280, 800))
	p.press(".problems a", "Show failures")
	p.see("td small", "play")
	p.see("td small", "second")
	p.auditBoth("failures")
}

// testCharts replaces the history with a minute in which 60 jobs were ready, and 7 of them ran later.
func (b browser) testCharts(t *testing.T) {
	const figures = `"completed":60,"discarded":0,"dead":0,"failed":0,"rate":1,"failure_rate":0,"wait_p50_seconds":50,"wait_p95_seconds":100`
	s := webtest.NewSite(t).Behind(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path != webtest.Prefix+"/api/v1/history" {
			next.ServeHTTP(w, r)
			return
		}
		fmt.Fprintf(w, `{"total":{%[1]s},"processes":[{"process":"play",%[1]s}],"points":[
			{"at":"2026-01-01T10:00:00Z",%[1]s,"ready":0,"in_flight":0},{"at":"2026-01-01T10:01:00Z",%[1]s,"ready":60,"in_flight":7,"delayed":0}]}`, figures)
	})
	p := b.open(s, "history")
	p.see(".legend", "Ready 60In workers 7")
	p.see(".legend", "p95 100 s")
	p.auditBoth("history")
	const want = "500 ms, 75 s, 100 s, 1.5 min, 2 min, 1.5 h, 1.25K"
	got := p.eval(`import("./assets/lib/format.js").then((f) => [...[0.5, 75, 100, 90, 120, 5400].map(f.exactDuration), f.exactNumber(1250)].join(", "))`)
	if got != want {
		t.Errorf("the marks of axes are %s, want %s", got, want)
	}
}
