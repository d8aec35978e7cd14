package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/integration/internal/webtest"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// testIncidents follows the list of problems through a pause, dying jobs, the loss of the only host and an outage of the store.
func (b browser) testIncidents(t *testing.T) {
	store := testredis.Start(t)
	lab := e2e.NewRedisAdmin(t)
	lab.Edit("transports:\n", fmt.Sprintf("state: {transport: state}\ntracking: {transport: redis}\ntransports:\n  state: {url: %q}\n", store.URL()),
		"lease: 2s", "lease: 5m", "handler_timeout: 2s", "handler_timeout: 1h")
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(chat.Close)
	lab.Append(fmt.Sprintf("notify: {url: %q}\n", chat.URL))
	cli, address := e2e.CLI{Lab: lab, Binary: e2e.Worker}, e2e.FreeAddress(t)
	lab.Start(e2e.Worker, nil, "serve", "--listen="+address)
	host := cli.Work()
	e2e.AwaitReadiness(t, address, http.StatusOK, webtest.Patience)
	api := webtest.Local(t, address)
	p := b.open(&webtest.Site{Client: api}, "")
	const green = ".problems [data-tone=green]"
	p.seeTile("Running", 0)
	p.see(green, "No problems")
	p.auditBoth("healthy")

	api.Call("POST /api/v1/jobs", `{"id":"long","type":"play.job","payload":{"ms":3600000}}`, http.StatusCreated)
	api.Call("POST /api/v1/jobs", `{"type":"play.job"}`, http.StatusCreated)
	api.Call("POST /api/v1/schedules", `{"name":"nightly","cron":"0 0 29 2 *","type":"play.job","payload":{"do":["FAIL"]}}`, http.StatusCreated)
	api.Call("POST /api/v1/schedules/nightly/run", "", http.StatusOK)
	p.see(".problems .alert", "The latest job of schedule nightly has died: the script says FAIL")
	p.seeTile("Running", 1)
	p.seeCount(green, 0)
	p.press(".problems button", "Show the remedy")
	p.see(".problems .alert", "Warning since ")
	p.press(".problems button", "Silence")
	p.auditBoth("silence")
	p.press("dialog button", "Silence")
	p.see(".problems .alert", "silenced until")
	p.auditBoth("silenced")
	p.press(".problems button", "Lift silence")
	p.see(".problems button", "Silence")
	api.Await("/api/v1/audit?q=silence&limit=1", `{"items":[{"action":"silence-incident","outcome":"ok"}]}`)
	p.press(".problems a", "Show schedules")
	p.see("td .badge[data-tone=red]", "failing")
	p.auditBoth("schedule")
	p.visit("history")
	p.seeTile("Dead", 1)
	p.see(".legend", "Mean:Completed")
	p.auditBoth("history")

	api.Call("POST /api/v1/fleet/processes/play/pause", "", http.StatusOK)
	host.Kill()
	p.visit("")
	p.see(".problems .alert", "Process play has 1 job and no live worker")
	p.seeTile("Running", 0)
	p.auditBoth("lost")
	p.until(`document.querySelector(".tiles").getBoundingClientRect().bottom < innerHeight`)
	p.press(".problems button", "Show all 3 problems")
	p.see(".problems code", "consumer resume --process=play")
	p.until(element(".sidebar .count", "1 lost") + "?.offsetWidth > 0")
	p.visit("job?id=long")
	p.see(".timeline", "duration unknown")
	p.auditBoth("attempt")

	p.visit("")
	store.Kill()
	p.see(".problems .alert", "cannot reach the state store")
	p.see(".problems .note", "Not checked: lost hosts")
	p.press(".problems button", "Show all 2 problems")
	p.see(".problems code", "consumer resume --process=play") // The broker has the pause too.
	p.seeCount(".alert", 2)
	p.auditBoth("outage")
}
