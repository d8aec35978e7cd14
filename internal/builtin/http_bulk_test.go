package builtin

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

func twoJobs(maxAttempts int) (jobs []core.BulkJob[[]byte]) {
	for _, id := range []string{"a", "b"} {
		job := &core.Job{V: 1, ID: id, Type: "t", Payload: []byte(`{"n":12345678901234567890}`), Attempt: 1, MaxAttempts: maxAttempts}
		jobs = append(jobs, core.BulkJob[[]byte]{Job: job})
	}
	return jobs
}

func describeBulk(err error) string {
	if each, ok := errors.AsType[core.BulkErrors](err); ok {
		var words []string
		for _, err := range each {
			words = append(words, core.ResultOf(err).Status.String())
		}
		return "[" + strings.Join(words, " ") + "]"
	}
	if fmt.Sprintf("%T", err) == fmt.Sprintf("%T", jobrun.Split(io.EOF)) {
		return "split " + core.ResultOf(err).Status.String()
	}
	return core.ResultOf(err).Status.String()
}

func TestHTTPBulkResults(t *testing.T) {
	t.Parallel()
	const each = `{"results":[{"status":"SUCCESS","jobId":"a"},{"status":"fail","error":"no"}]}`
	for _, c := range []struct {
		code, maxAttempts int
		body, want        string
	}{
		{200, 5, "", "SUCCESS"},
		{200, 5, `{"data":{"results":2}}`, "SUCCESS"},
		{200, 5, each, "[SUCCESS FAIL]"},
		{500, 5, each, "[SUCCESS FAIL]"},
		{200, 5, "Warning: {x}\n" + each + "\n", "[SUCCESS FAIL]"},
		{200, 5, "\ufeff{\n \"results\": [\n  {\"status\": \"DEFER\"},\n  null\n ]\n}", "[DEFER RETRY]"},
		{200, 5, `{"results":[]}`, "[]"}, // the engine retries all
		{200, 5, each[:30], "RETRY"},
		{200, 5, `{"results":null}`, "RETRY"},
		{200, 5, `{"results":{"1":{"status":"FAIL"}}}`, "RETRY"},
		{200, 5, `{"results":[{"status":"SUCCESS","jobId":"b"},{"status":"FAIL","jobId":"a"}]}`, "RETRY"},
		{422, 5, "", "split FAIL"},
		{413, 5, "too large", "split FAIL"},
		{422, 5, `{"status":"FAIL"}`, "FAIL"},
		{500, 5, "", "RETRY"},
		{500, 1, "", "split RETRY"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var got []struct {
				JobID   string
				Payload json.RawMessage
			}
			err := json.NewDecoder(r.Body).Decode(&got)
			if err != nil || len(got) != 2 || got[1].JobID != "b" || string(got[1].Payload) != `{"n":12345678901234567890}` || r.Header.Get("X-Job-Count") != "2" {
				t.Errorf("the request has %+v and %v: %v", got, r.Header, err)
			}
			w.WriteHeader(c.code)
			io.WriteString(w, c.body)
		}))
		if got := describeBulk(HTTPBulk(HTTPConfig{URL: server.URL})(t.Context(), twoJobs(c.maxAttempts))); got != c.want {
			t.Errorf("HTTP %d with %q gives %s, want %s", c.code, c.body, got, c.want)
		}
		server.Close()
	}
}

func FuzzBulkResults(f *testing.F) {
	f.Add([]byte(`{"results":[{"status":"SUCCESS","result":1},{"status":"RETRY","retryAfterMs":5}]}`))
	f.Add([]byte("x\n{\"results\":[[],\"SUCCESS\"]}"))
	f.Fuzz(func(t *testing.T, body []byte) {
		replies, _ := findResults(body)
		described, _ := describeJobs(twoJobs(5)) // fails only for workflow steps
		each, _ := errors.AsType[core.BulkErrors](resultsOf(described, replies, "HTTP 200"))
		for i, err := range each {
			var members map[string]any
			if len(each) == 2 && err == nil && (json.Unmarshal(replies[i], &members) != nil || len(members) == 0) {
				t.Errorf("%s counts as a success", replies[i])
			}
		}
	})
}

func TestHTTPBulkMasksThePayloadsOfItsJobsInAnError(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no account 12345678901234567890", http.StatusBadGateway)
	}))
	defer server.Close()
	err := HTTPBulk(HTTPConfig{URL: server.URL})(t.Context(), twoJobs(5))
	if !strings.HasSuffix(fmt.Sprint(err), "HTTP 502: no account <*>") {
		t.Errorf("got %v", err)
	}
}
