package builtin_test

import (
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/builtin"
)

func answering(t *testing.T, mode builtin.ResultMode, code int, body string) core.Handler {
	return serve(t, builtin.HTTPConfig{Result: mode}, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	})
}

func TestAPageWithAFatalErrorOfPHPIsRetried(t *testing.T) {
	t.Parallel()
	const text = "\nFatal error: Allowed memory size exhausted in /app/job.php on line 3\n"
	const html = "<br />\n<b>Fatal error</b>:  Uncaught Exception: no stock in /app/job.php:3\nStack trace:\n#0 {main}\n  thrown in <b>/app/job.php</b> on line <b>3</b><br />\n"
	job := &core.Job{Type: "job", Payload: []byte("{}")}
	for name, c := range map[string]struct {
		mode        builtin.ResultMode
		body, cause string
	}{
		"text":                 {body: text, cause: "Allowed memory"},
		"HTML":                 {body: html, cause: "no stock"},
		"after much output":    {body: strings.Repeat("row\n", 100_000) + html, cause: "no stock"},
		"a warning":            {body: strings.Replace(html, "Fatal error", "Warning", 1)},
		"a quoted error":       {body: `{"logged":` + strconv.Quote(text) + "}"},
		"before a footer":      {body: html + "<footer>", cause: "no stock"},
		"only the code counts": {body: html, mode: builtin.ResultCode},
	} {
		err := answering(t, c.mode, http.StatusOK, c.body)(t.Context(), job)
		isRetried := core.ResultOf(err).Status == core.StatusRetry && strings.Contains(err.Error(), c.cause)
		if isRetried != (c.cause != "") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestASuccessThatOverrulesAFailureIsLogged(t *testing.T) {
	t.Parallel()
	const success = `{"status":"success"}`
	for overruled, handler := range map[string]core.Handler{
		"HTTP 500":      answering(t, builtin.ResultAuto, http.StatusInternalServerError, success),
		"exit status 1": shell("echo '" + success + "'; exit 1"),
		"":              shell("echo '" + success + "'"),
	} {
		var lines strings.Builder
		ctx := warn.New(slog.New(slog.NewTextHandler(&lines, nil))).Attach(t.Context())
		err := handler(ctx, &core.Job{Type: "job", Payload: []byte("{}")})
		got := lines.String()
		if err != nil || !strings.Contains(got, overruled) || (got == "") != (overruled == "") {
			t.Errorf("%s: got %v and the log %q", overruled, err, got)
		}
	}
}
