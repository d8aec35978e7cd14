//go:build unix

package builtin_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/builtin"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// printing returns an exec and an HTTP handler that print output and signal success.
func printing(t *testing.T, output string) []core.Handler {
	t.Helper()
	file := filepath.Join(t.TempDir(), "output")
	if err := os.WriteFile(file, []byte(output), 0o600); err != nil {
		t.Fatal(err)
	}
	return []core.Handler{
		new(builtin.Commands).Exec("cat", file),
		serve(t, builtin.HTTPConfig{}, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, output) }),
	}
}

func TestRetryReplyIsNeverReadAsSuccess(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ output, text string }{
		"66 kB error":       {`{"status":"RETRY","error":"` + strings.Repeat("x", 66_000) + `end"}`, strings.Repeat("x", 2046) + "…" + strings.Repeat("x", 2044) + "end"},
		"2 MB error first":  {`{"error":"` + strings.Repeat(`\u00e9`, 350_000) + `end","status":"RETRY"}`, strings.Repeat("é", 1023) + "…" + strings.Repeat("é", 1022) + "end"},
		"2 MB trace first":  {`{"trace":[` + strings.Repeat(`{"status":"SUCCESS"},`, 100_000) + `1],"status":"RETRY"}`, ""},
		"PHP warning":       {"<br />\n<b>Warning</b>: Undefined key \"a<br />\n" + `{"status":"RETRY","error":"e"}`, "e"},
		"pretty-printed":    {"Warning\r\n{\r\n  \"status\": \"RETRY\",\r\n  \"a\": [\n{}],\n  \"error\": \"e\"\r\n}\r\n", "e"},
		"stray brace":       {"{ debug\n" + `{"status":"RETRY","error":"e"}`, "e"},
		"cut-off dump":      {"{\"a\":[1,\n" + `{"status":"RETRY","error":"e"}`, "e"},
		"Python NaN":        {`{"result": NaN, "status": "RETRY", "error": "e"}`, "e"},
		"unescaped quote":   {`{"status":"RETRY","error":"5" disk"}`, ""},
		"unescaped newline": {"{\"status\":\"RETRY\",\"error\":\"one\ntwo\"}\n", ""},
		"log line after it": {`{"status":"RETRY","error":"e"}` + "\n" + `{"log":"bye"}`, "e"},
		"capitalised keys":  {`{"Status":"Retry","Error":"e"}`, "e"},
		"past Unix time":    {`{"status":"RETRY","retryAfterMs":1720764000000}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, handler := range printing(t, c.output) {
				check(t, handler(t.Context(), decode(t, envelope)), outcome{core.StatusRetry, policyDelay, c.text})
			}
		})
	}
}

func TestHTTPResultModes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode builtin.ResultMode
		code int
		body string
		want outcome
	}{
		{builtin.ResultAuto, 200, "<b>Fatal error</b>", outcome{core.StatusSuccess, policyDelay, ""}},
		{builtin.ResultBody, 200, "<b>Fatal error</b>", outcome{core.StatusRetry, policyDelay, "HTTP 200 without a status in the body"}},
		{builtin.ResultBody, 410, "", outcome{core.StatusRetry, policyDelay, ""}},
		{builtin.ResultBody, 200, `{"status":"SUCCESS"}`, outcome{core.StatusSuccess, policyDelay, ""}},
		{builtin.ResultAuto, 429, `{"status":"fail"}`, outcome{core.StatusFail, policyDelay, ""}},
		{builtin.ResultCode, 429, `{"status":"fail"}`, outcome{core.StatusDefer, 7 * time.Second, `HTTP 429: {"status":"fail"}`}},
	} {
		t.Run(fmt.Sprint(c.mode, c.code), func(t *testing.T) {
			handler := serve(t, builtin.HTTPConfig{Result: c.mode}, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", "7")
				w.WriteHeader(c.code)
				_, _ = io.WriteString(w, c.body)
			})
			check(t, handler(t.Context(), decode(t, envelope)), c.want)
		})
	}
}

// reports is a jobrun.Reporter that records its calls.
type reports []string

func (r *reports) Progress(done, total int64, data json.RawMessage) {
	r.Log(fmt.Sprintf("%d/%d %s", done, total, data))
}
func (r *reports) Result(value json.RawMessage) { r.Log("result " + string(value)) }
func (r *reports) Log(line string)              { *r = append(*r, line) }

func TestHandlersReportProgressLogsAndResult(t *testing.T) {
	t.Parallel()
	const output = `{"progress":{"done":1,"total":4,"data":[1]}}
noise
{"log":"half way"}
{"jobId":"job_1","status":"SUCCESS","result":{"n":9007199254740993}}`
	pool := startPool(t, builtin.WorkerConfig{}, `while read -r job; do echo '`+output+`'; done`)
	for _, handler := range append(printing(t, output), pool.Handle) {
		var got reports
		err := handler(jobrun.WithReporter(t.Context(), &got), decode(t, envelope))
		if want := (reports{"1/4 [1]", "half way", `result {"n":9007199254740993}`}); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v", got, err)
		}
	}
}
