package builtin_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

// serve makes an HTTP handler that posts to endpoint.
func serve(t *testing.T, cfg builtin.HTTPConfig, endpoint http.HandlerFunc) core.Handler {
	t.Helper()
	server := httptest.NewServer(endpoint)
	t.Cleanup(server.Close)
	cfg.URL = server.URL + "/jobs?secret=hush-hush"
	return builtin.HTTP(cfg)
}

func TestHTTPResults(t *testing.T) {
	t.Parallel()
	long := `{"status":"FAIL","error":"` + strings.Repeat("x", 1<<20) + `"}`
	cases := map[string]struct {
		code   int
		header string // Retry-After
		body   string
		want   outcome
	}{
		"200":                           {200, "", "", outcome{core.StatusSuccess, policyDelay, ""}},
		"204":                           {204, "", "", outcome{core.StatusSuccess, policyDelay, ""}},
		"299":                           {299, "", "", outcome{core.StatusSuccess, policyDelay, ""}},
		"200 with other JSON":           {200, "", `{"status":"ok"}`, outcome{core.StatusSuccess, policyDelay, ""}},
		"301 is not followed":           {301, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 301"}},
		"400":                           {400, "", "", outcome{core.StatusFail, policyDelay, "HTTP 400"}},
		"401":                           {401, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 401"}},
		"403":                           {403, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 403"}},
		"404":                           {404, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 404"}},
		"405":                           {405, "", "", outcome{core.StatusFail, policyDelay, "HTTP 405"}},
		"408":                           {408, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 408"}},
		"409":                           {409, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 409"}},
		"410":                           {410, "", "", outcome{core.StatusFail, policyDelay, "HTTP 410"}},
		"413":                           {413, "", "", outcome{core.StatusFail, policyDelay, "HTTP 413"}},
		"415":                           {415, "", "", outcome{core.StatusFail, policyDelay, "HTTP 415"}},
		"422 with a message":            {422, "", `{"error":"no such order"}`, outcome{core.StatusFail, policyDelay, `HTTP 422: {"error":"no such order"}`}},
		"429 alone":                     {429, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 429"}},
		"429 with seconds":              {429, "7", "", outcome{core.StatusDefer, 7 * time.Second, "HTTP 429"}},
		"429 with an invalid header":    {429, "soon", "", outcome{core.StatusRetry, policyDelay, "HTTP 429"}},
		"429 with a negative number":    {429, "-3", "", outcome{core.StatusRetry, policyDelay, "HTTP 429"}},
		"503 with a past date":          {503, "Mon, 02 Jan 2006 15:04:05 GMT", "", outcome{core.StatusDefer, policyDelay, "HTTP 503"}},
		"429 with 0 seconds":            {429, "0", "", outcome{core.StatusDefer, policyDelay, "HTTP 429"}},
		"500":                           {500, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 500"}},
		"500 with Retry-After":          {500, "7", "", outcome{core.StatusRetry, policyDelay, "HTTP 500"}},
		"501":                           {501, "", "", outcome{core.StatusFail, policyDelay, "HTTP 501"}},
		"503 alone":                     {503, "", "", outcome{core.StatusRetry, policyDelay, "HTTP 503"}},
		"a reply overrides the code":    {500, "", `{"status":"success"}`, outcome{core.StatusSuccess, policyDelay, ""}},
		"a reply overrides Retry-After": {503, "7", `{"status":"Fail","error":"e"}`, outcome{core.StatusFail, policyDelay, "e"}},
		"retry reply":                   {200, "", `{"status":"RETRY","error":"later","retryAfterMs":1500}`, outcome{core.StatusRetry, 1500 * time.Millisecond, "later"}},
		"retry without a delay":         {200, "", ` {"status":"retry"}` + "\n", outcome{core.StatusRetry, policyDelay, "replied RETRY (HTTP 200)"}},
		"defer reply with delay 0":      {200, "", `{"status":"Defer","retryAfterMs":0}`, outcome{core.StatusDefer, policyDelay, "replied DEFER (HTTP 200)"}},
		"a delay as a string":           {200, "", `{"status":"RETRY","error":"e","retryAfterMs":"1500"}`, outcome{core.StatusRetry, 1500 * time.Millisecond, "e"}},
		"a non-numeric delay":           {200, "", `{"status":"RETRY","error":"e","retryAfterMs":"soon"}`, outcome{core.StatusRetry, policyDelay, "e"}},
		"a byte order mark":             {200, "", "\ufeff" + `{"status":"FAIL","error":"e"}`, outcome{core.StatusFail, policyDelay, "e"}},
		"a negative delay is ignored":   {200, "", `{"status":"RETRY","retryAfterMs":-5}`, outcome{core.StatusRetry, policyDelay, "replied RETRY (HTTP 200)"}},
		"discard reply":                 {200, "", `{"status":"DISCARD"}`, outcome{core.StatusDiscard, policyDelay, "replied DISCARD (HTTP 200)"}},
		"fields of the wrong type":      {200, "", `{"status":1,"error":[2]}`, outcome{core.StatusSuccess, policyDelay, ""}},
		"a list":                        {500, "", `[{"status":"SUCCESS"}]`, outcome{core.StatusRetry, policyDelay, `HTTP 500: [{"status":"SUCCESS"}]`}},
		"HTML":                          {502, "", `<h1>Bad gateway</h1>`, outcome{core.StatusRetry, policyDelay, "HTTP 502: <h1>Bad gateway</h1>"}},
		"a very long error":             {200, "", long, outcome{core.StatusFail, policyDelay, strings.Repeat("x", 2046) + "…" + strings.Repeat("x", 2047)}},
		"a past Unix time":              {429, "1720764000", "", outcome{core.StatusDefer, policyDelay, "HTTP 429"}},
		"Retry-After is capped":         {429, "7000000000", "", outcome{core.StatusDefer, 24 * time.Hour, "HTTP 429"}},
		"fractional seconds":            {429, "1.5", "", outcome{core.StatusDefer, 1500 * time.Millisecond, "HTTP 429"}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) {
				if c.header != "" {
					w.Header().Set("Retry-After", c.header)
				}
				w.Header().Set("Location", "/elsewhere")
				w.WriteHeader(c.code)
				_, _ = io.WriteString(w, c.body)
			})
			check(t, handler(t.Context(), decode(t, envelope)), c.want)
		})
	}
}

func TestHTTPErrorQuotesTheStartOfItsBody(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat("x", 400)
	for name, c := range map[string]struct{ body, want string }{
		"JSON":                     {"\ufeff{\n  \"detail\": \"no such order\"\n}", `{ "detail": "no such order" }`},
		"a page":                   {"<!DOCTYPE html>\n<title>Down</title>", "<!DOCTYPE html> <title>Down</title>"},
		"plain text":               {"[db] order\r\n\tis locked\n", "[db] order is locked"},
		"only white space":         {" \r\n", ""},
		"a long word":              {strings.Repeat("é", 1<<16), strings.Repeat("é", 300) + "…"},
		"many words":               {strings.Repeat("ab, ", 31), strings.Repeat("ab, ", 29) + "ab…"},
		"an error after the start": {padding + "\n" + `{"error":"boom"}`, "boom: " + padding[:300] + "…"},
		"escaped letters":          {`{"message":"\u8ba2\u5355 \ud83d\ude00 \ud83d \u12"}`, "{\"message\":\"订单 😀 \ufffd \\u12\"}"},
		"control characters":       {"a\x1b[2J\u202eb\x00" + `c\u001bd`, "a [2J b c d"},
		"invalid UTF-8":            {"caf\xe9 closed", "caf\ufffd closed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusUnprocessableEntity)
				_, _ = io.WriteString(w, c.body)
			})
			want := strings.TrimSuffix("HTTP 422: "+c.want, ": ")
			check(t, handler(t.Context(), decode(t, envelope)), outcome{core.StatusFail, policyDelay, want})
		})
	}
}

func TestHTTPRetryAfterAloneDoesNotHoldTheBreakersKey(t *testing.T) {
	t.Parallel()
	handler := serve(t, builtin.HTTPConfig{Result: builtin.ResultCode}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "3600")
		http.Error(w, "quota used up", http.StatusTooManyRequests)
	})
	job := decode(t, envelope)
	policy := core.Policy{MaxDefers: 100}
	d := policy.After(job, core.ResultOf(handler(t.Context(), job)))
	if d.Hold || !d.Throttled || d.Delay != time.Hour || d.Error != "HTTP 429: quota used up" {
		t.Errorf("the decision is %+v", d)
	}
}

func TestHTTPRetryAfterAcceptsDates(t *testing.T) {
	t.Parallel()
	at := time.Now().Add(time.Hour)
	for _, header := range []string{at.UTC().Format(http.TimeFormat), strconv.FormatInt(at.Unix(), 10)} {
		handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Retry-After", header)
			w.WriteHeader(http.StatusServiceUnavailable)
		})
		r := core.ResultOf(handler(t.Context(), decode(t, envelope)))
		if r.Status != core.StatusDefer || r.Delay < 50*time.Minute || r.Delay > time.Hour {
			t.Errorf("%s: got %v after %v", header, r.Status, r.Delay)
		}
	}
}

func TestHTTPPostsTheEnvelopeUnchanged(t *testing.T) {
	t.Parallel()
	var header http.Header
	var method, body string
	handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) {
		read, _ := io.ReadAll(r.Body)
		method, header, body = r.Method, r.Header, string(read)
	})
	if err := handler(t.Context(), decode(t, envelope)); err != nil {
		t.Fatalf("post: %v", err)
	}
	if method != http.MethodPost || body != envelope {
		t.Errorf("%s %s", method, body)
	}
	for name, want := range map[string]string{
		"X-Job-Id": "job_1", "X-Job-Type": "order.paid", "X-Job-Attempt": "3",
		"Traceparent": "00-ab-cd-01", "Content-Type": "application/json",
	} {
		if got := header.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestHTTPReplacesControlCharactersInHeaders(t *testing.T) {
	t.Parallel()
	var id string
	handler := serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) { id = r.Header.Get("X-Job-Id") })
	job := decode(t, strings.Replace(envelope, "job_1", `a\r\nX-Evil: 1`, 1))
	if err := handler(t.Context(), job); err != nil || id != "a??X-Evil: 1" {
		t.Errorf("got %q, %v", id, err)
	}
}

func TestHTTPRequestFailuresRetryWithoutLeakingSecrets(t *testing.T) {
	t.Parallel()
	hang := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	closed, err := testserver.FreeAddress()
	if err != nil {
		t.Fatal(err)
	}
	cancelled, cancel := context.WithCancelCause(t.Context())
	cancel(core.ErrClosed)

	refused := builtin.HTTP(builtin.HTTPConfig{URL: "http://user:hush-hush@" + closed + "/?secret=hush-hush"})
	cases := map[string]struct {
		ctx     context.Context
		handler core.Handler
		want    string
	}{
		"connection refused": {t.Context(), refused, "no response: dial tcp " + closed + ": connect: connection refused"},
		"request timeout":    {t.Context(), serve(t, builtin.HTTPConfig{Timeout: 50 * time.Millisecond}, hang), "no response within 50ms"},
		"the job's context":  {cancelled, serve(t, builtin.HTTPConfig{}, hang), "closed"},
		"a truncated body": {t.Context(), serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "100")
			_, _ = io.WriteString(w, `{"status":`)
		}), "no response: read body: unexpected EOF"},
		"a closed connection": {t.Context(), serve(t, builtin.HTTPConfig{}, func(http.ResponseWriter, *http.Request) {
			panic(http.ErrAbortHandler)
		}), "no response: EOF"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			check(t, c.handler(c.ctx, decode(t, envelope)), outcome{core.StatusRetry, policyDelay, c.want})
		})
	}
}

func TestHTTPReusesConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const jobs = 80
		var opened atomic.Int32
		var together sync.WaitGroup
		server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			together.Done()
			together.Wait()
			fmt.Fprint(w, strings.Repeat("x", 10_000))
		}))
		server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
			if s == http.StateNew {
				opened.Add(1)
			}
		}
		cfg := builtin.WithClient(builtin.HTTPConfig{URL: "http://127.0.0.1:1", Connections: jobs})
		cfg.Client.Transport.(*http.Transport).DialContext = server.Client().Transport.(*http.Transport).DialContext
		defer cfg.Client.CloseIdleConnections()
		handler := builtin.HTTP(cfg)
		for range 3 {
			together.Add(jobs)
			var all sync.WaitGroup
			for range jobs {
				all.Go(func() {
					if err := handler(t.Context(), decode(t, envelope)); err != nil {
						t.Errorf("post: %v", err)
					}
				})
			}
			all.Wait()
			synctest.Wait() // until every connection is idle
		}
		if n := opened.Load(); n != jobs {
			t.Errorf("%d connections for %d jobs at once", n, jobs)
		}
	})
}

func TestHTTPDoesNotUseAConnectionThatTheServerIsClosing(t *testing.T) {
	t.Parallel()
	const serverIdleLimit = 2 * time.Second // gunicorn's default
	var connections sync.Map
	handler := serve(t, builtin.HTTPConfig{}, func(_ http.ResponseWriter, r *http.Request) {
		_, isReused := connections.LoadOrStore(r.RemoteAddr, true)
		if isReused {
			panic(http.ErrAbortHandler) // The request has crossed the close.
		}
	})
	err := handler(t.Context(), decode(t, envelope))
	if err != nil {
		t.Fatalf("the first job: %v", err)
	}
	time.Sleep(serverIdleLimit) // The idle time is the test's input.
	err = handler(t.Context(), decode(t, envelope))
	if err != nil {
		t.Errorf("the job after the pause: %v", err)
	}
}
