package commands

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/tracking"
)

// api is the REST API of a host.
type api struct {
	t    *testing.T
	addr string
}

// call sends a request with the token, and checks the status and a part of the body. Headers are name, value pairs.
func (a api) call(route, body string, status int, want string, headers ...string) string {
	a.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(a.t.Context(), method, "http://"+a.addr+"/api/v1"+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	headers = append([]string{"Content-Type", "application/json", "Authorization", "Bearer " + token}, headers...)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := e2e.SignedIn.Do(request)
	if err != nil {
		a.t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != status || !strings.Contains(string(text), want) {
		a.t.Errorf("%s %s: got %d %s, want %d with %s", route, body, response.StatusCode, text, status, want)
	}
	return string(text)
}

const (
	token        = "long-enough-for-no-warning"
	adminSection = "admin: {listen: '127.0.0.1:0', token: " + token + "}\n"
)

func TestREST(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked+adminSection)
	l.publish("j", 600, `{}`, consumer.Delay(time.Hour))
	a := api{t, l.StartPlay().AdminAddr()}
	for body, status := range map[string]int{
		`{}`: 400, `{"ids":[""]}`: 400, `{"cause":"x"}`: 400, `{"state":"dead"}`: 400, `{"priority":"x"}`: 400, `{"process":"paly"}`: 404,
		`{"ids":[],"all":true}`: 422, `{"all":true,"limit":0}`: 422, `{"all":true,"stat":"dead"}`: 422,
	} {
		a.call("POST /job-actions/cancel", body, status, "detail", "Accept", "application/x-ndjson")
	}
	a.call("POST /processes/paly/empty", `{}`, 404, "paly")
	for _, body := range []string{`{}`, `{"at":"2030-01-01T00:00:00Z","delay_ms":1}`, `{"delay_ms":9000000000000000}`, `{"at":"9999-01-01T00:00:00Z"}`} {
		a.call("POST /jobs/j0/reschedule", body, 400, "detail")
	}
	a.call("POST /jobs/j0/reschedule", `{"delay_ms":7200000}`, 204, "")
	a.call("POST /job-actions/cancel", `{"all":true,"dry_run":true}`, 200, `{"done":600,"skipped":0,"failed":0,"states":{"delayed":600},"finished":true}`)
	l.awaitStats(0, 600)

	stream := a.call("POST /job-actions/cancel", `{"all":true,"limit":590}`, 200, "", "Accept", "application/x-ndjson")
	if want := `{"done":590,"skipped":0,"failed":0,"finished":true}` + "\n"; !strings.HasPrefix(stream, `{"done":512,"skipped":0,"failed":0}`+"\n") || !strings.HasSuffix(stream, want) {
		t.Errorf("stream = %s", stream)
	}
	a.call("POST /job-actions/retry", `{"ids":["j0","unknown"]}`, 200, `"done":1,"skipped":1`)
	l.AwaitCount("play", tracking.StateComplete, 1)
	a.call("POST /processes/play/empty", `{"limit":10}`, 200, `"done":10`)
	a.call("POST /job-actions/remove", `{"process":"play"}`, 200, `"done":600`)
	l.awaitStats(0, 0)
}

func TestAccessRulesCoverTheRoutes(t *testing.T) {
	t.Parallel()
	l := newBulkLab(e2e.NewRedisPlay(t, "1"), tracked+adminSection)
	l.publish("j", 1, `{}`, consumer.Delay(time.Hour))
	writable := api{t, l.StartPlay().AdminAddr()}
	l.Edit(token, token+", read_only: true")
	readOnly := api{t, l.StartPlay().AdminAddr()}
	for path, body := range map[string]string{
		"/job-actions/retry": `{"all":true}`, "/job-actions/cancel": `{"all":true}`, "/job-actions/remove": `{"all":true}`,
		"/processes/play/empty": `{}`, "/jobs/j0/reschedule": `{"delay_ms":0}`,
	} {
		writable.call("POST "+path, body, 401, "", "Authorization", "Bearer wrong")
		writable.call("POST "+path, body, 403, "", "Origin", "http://127.0.0.1:1", "Sec-Fetch-Site", "cross-site")
		writable.call("GET "+path, "", 404, "")
		readOnly.call("POST "+path, body, 403, "")
	}
	l.AwaitCount("play", tracking.StateDelayed, 1)
}

func TestJobSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	// A job waits at the broker if other keys may go on, and otherwise in its worker.
	for place, by := range map[string]string{"broker": ", by: type", "worker": ""} {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			base := e2e.NewRedisPlay(t, "1")
			base.Extend("rate_limit: {limit: 1, per: 1h" + by + "}")
			l := newBulkLab(base, tracked+adminSection)
			l.publish("j", 5, `{}`)
			a := api{t, l.StartPlay().AdminAddr()}
			e2e.Eventually(t, limit, "a job waits for the rate limit", func() bool {
				jobs := a.call("GET /jobs?state=inactive", "", 200, "")
				return strings.Contains(jobs, `"reason":"rate limit"`) && strings.Contains(jobs, `"run_at"`) == (place == "broker")
			})
		})
	}
}
