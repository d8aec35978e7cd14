package core_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

type reports []string

func (r *reports) Progress(done, total int64, data json.RawMessage) {
	*r = append(*r, fmt.Sprintf("%d/%d %s", done, total, data))
}
func (r *reports) Log(line string)              { *r = append(*r, line) }
func (r *reports) Result(value json.RawMessage) { *r = append(*r, string(value)) }
func (r *reports) ResultError(cause string)     { *r = append(*r, cause) }

func TestReportsReachTheContextsReporter(t *testing.T) {
	t.Parallel()
	var got reports
	ctx := jobrun.WithReporter(t.Context(), &got)
	jobrun.ReportProgress(ctx, 1, 2, json.RawMessage(`{}`))
	jobrun.ReportLog(ctx, "line")
	jobrun.ReportResult(ctx, json.RawMessage(`7`))
	jobrun.ReportResultError(ctx, "too large")
	if fmt.Sprintf("%q", got) != `["1/2 {}" "line" "7" "too large"]` {
		t.Errorf("got %q", got)
	}
}
