package workers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// call runs one method of the library's client and returns its value or exception as JSON.
func (a *app) call(t *testing.T, url, token, method, argument string) string {
	t.Helper()
	return execute(t, a.lab.Dir, argument, a.language.Program, "client"+a.language.Extension, url, token, method)
}

func (a *app) testClient(t *testing.T) {
	const odd = `{"id":"a/b ?#%+","process":"play"}`
	for _, step := range [][]string{ // method, argument, parts of the outcome
		{"publish", `{"type":"echo","id":"a/b ?#%+","payload":{"n":9007199254740993}}`, odd},
		{"wait", odd, `{"n":9007199254740993}`},
		{"cancel", odd, `["ApiError",409,`},

		{"publish", `{"type":"echo","id":"late","process":"play","delay_ms":3600000,"max_attempts":1,"priority":"high","meta":{"uniqueKey":"k"}}`, `"id":"late"`},
		{"get", `{"id":"late"}`, `"state":"delayed"`, `"max_attempts":1`, `"priority":-10`},
		{"wait", `{"id":"late","timeout_ms":50}`, `["WaitTimeout","job late is still delayed"]`},
		{"publish", `{"type":"echo","meta":{"uniqueKey":"k"}}`, `["ApiError",409,"late",false]`},
		{"batch", `[{"type":"echo","meta":{"uniqueKey":"k"}},{"type":"throw","id":"b","payload":["Fail"]}]`, `["BatchError",[["ApiError",409,"late",false],{"id":"b","process":"play"}]]`},
		{"wait", `{"id":"b"}`, `["JobFailed","dead"]`},
		{"cancel", `{"id":"late","process":"play"}`, `null`},
		{"wait", `{"id":"late"}`, `["JobFailed","discarded"]`},

		{"batch", `[]`, `[]`},
		{"batch", `[` + strings.Repeat(`{"type":"echo"},`, 999) + `{"type":"echo","id":"last","payload":[7]}]`, `},{"id":"last","process":"play"}]`},
		{"wait", `{"id":"last"}`, `[7]`},
		{"batch", `[{"type":"echo","id":"unsent"},{"type":"echo","priority":"soon"}]`, `["ApiError",400,"body.jobs[1]: priority`},
		{"wait", `{"id":"unsent","timeout_ms":50}`, `["ApiError",404,`},
		{"publish", `{"type":"route.x","id":"large","payload":["` + strings.Repeat("x", 2<<20) + `"]}`, `"id":"large"`},
		{"wait", `{"id":"large"}`, `"short"`},
		{"publish", `{"type":"echo","payload":["` + strings.Repeat("x", 18<<20) + `"]}`, `["ApiError",413,`},
		{"publish", `{"type":"echo","payload":[1e999]}`, `JSON`}, // infinity
	} {
		contains(t, a.call(t, a.url+"/", token+"\n", step[0], step[1]), step[2:]...)
	}
	contains(t, a.call(t, a.url, "wrong", "wait", odd), `["ApiError",401,`)
	contains(t, a.call(t, a.url, "a\r\nb", "get", odd), "control characters")
	contains(t, a.call(t, a.host.AdminAddr(), token, "get", odd), "url must be http")
	contains(t, a.call(t, "http://"+e2e.FreeAddress(t), token, "wait", `{"id":"a","timeout_ms":1}`), `["ApiError",0,"no response from`)
	t.Run("ATokenThatLacksARight", a.testForbidden)
	t.Run("BehindAFailingProxy", a.testFailingProxy)
	t.Run("AFailedPublishSaysWhetherItsJobMayBeStored", a.testUnconfirmed)
	t.Run("IDsThatAPathCannotCarry", a.testIDs)
}

func (a *app) testForbidden(t *testing.T) {
	const detail = "token shop may not do this: it needs the scope operate"
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusForbidden)
		_, _ = fmt.Fprintf(w, `{"status":403,"detail":%q}`, detail)
	}))
	defer server.Close()
	for method, argument := range map[string]string{"publish": `{"type":"t"}`, "batch": `[{"type":"t"}]`, "wait": `{"id":"a"}`, "cancel": `{"id":"a"}`} {
		contains(t, a.call(t, server.URL, token, method, argument), `["ApiError",403,`, detail)
		sent := requests.Swap(0)
		if sent != 1 {
			t.Errorf("%s sent %d requests", method, sent)
		}
	}
}

func (a *app) testUnconfirmed(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := strings.Split(r.URL.Path, "/")[1]
		if answer == "none" {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusBadGateway)
		if answer != "proxy" {
			_, _ = fmt.Fprintf(w, `{"status":502,"type":"urn:consumer:%s","detail":"cause"}`, answer)
		}
	}))
	defer server.Close()
	for url, isUnconfirmed := range map[string]bool{
		server.URL + "/not-stored": false, server.URL + "/unconfirmed": true, server.URL + "/proxy": true, server.URL + "/none": true,
		"http://" + e2e.FreeAddress(t): false,
	} {
		contains(t, a.call(t, url, token, "publish", `{"type":"t"}`), `["ApiError",`, fmt.Sprintf(",%t]", isUnconfirmed))
	}
}

func (a *app) testIDs(t *testing.T) {
	for _, id := range []string{".", "..", "/"} { // REST does not publish these
		a.lab.Broker.Push(t, "play", []string{e2e.Envelope(id, "echo", `["is `+id+`"]`)})
		ref := fmt.Sprintf(`{"id":%q,"process":"play"}`, id)
		e2e.Eventually(t, patience, id+" is complete", func() bool { return strings.Contains(a.call(t, a.url, token, "get", ref), `"complete"`) })
		contains(t, a.call(t, a.url, token, "wait", ref), `["is `+id+`"]`)
	}
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"target":"%s %s"}`, r.URL.EscapedPath(), r.FormValue("id"))
	}))
	defer echo.Close()
	for _, id := range []string{"a", "-", "a/b", "a//b", "a/../b", "a/logs", "a+b &c=%2F#"} {
		contains(t, a.call(t, echo.URL, token, "get", `{"id":"`+id+`"}`), `"/api/v1/jobs/- `+id+`"`)
	}
}

// testFailingProxy checks that wait outlasts a restart, and that publish is neither
// repeated nor redirected.
func (a *app) testFailingProxy(t *testing.T) {
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			http.Redirect(w, r, "/login", http.StatusFound)
		case 2, 3:
			http.Error(w, "<h1>Bad Gateway</h1>", http.StatusBadGateway)
		case 4:
			panic(http.ErrAbortHandler)
		case 5:
			_, _ = w.Write([]byte(`{"state":"active"}`))
		default:
			_, _ = w.Write([]byte(`{"state":"complete","result":"` + r.URL.Path + " " + r.FormValue("id") + " " + r.FormValue("process") + `"}`))
		}
	}))
	defer proxy.Close()
	contains(t, a.call(t, proxy.URL, token, "publish", `{"type":"t"}`), `["ApiError",302,`)
	contains(t, a.call(t, proxy.URL, token, "publish", `{"type":"t"}`), `["ApiError",502,`)
	contains(t, a.call(t, proxy.URL+"/queues", token, "wait", `{"id":"a","process":"mail"}`), `"/queues/api/v1/jobs/-/wait a mail"`)
}
