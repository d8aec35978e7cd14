package tracking

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Progress reports that done of total steps of the handler's job are finished, and
// restarts the handler's time limit. data is stored as JSON and may be nil.
//
// Progress, Log and consumer.SetResult never block, and store nothing when tracking is off. If a value
// cannot be encoded or is too large, the job's log says so.
func Progress(ctx context.Context, done, total int64, data any) {
	var raw json.RawMessage
	if data != nil {
		var err error
		raw, err = json.Marshal(data)
		if err != nil {
			Log(ctx, "progress data not stored: %v", err)
		}
	}
	jobrun.ReportProgress(ctx, done, total, raw)
}

// Log appends a line, formatted as by fmt.Sprintf, to the log of the handler's job.
func Log(ctx context.Context, format string, args ...any) {
	jobrun.ReportLog(ctx, fmt.Sprintf(format, args...))
}
