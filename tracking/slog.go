package tracking

import (
	"context"
	"log/slog"
	"strings"

	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// LogHandler returns a slog handler that writes records of level Info and above to the log
// of the job that ctx belongs to. Use slog.NewMultiHandler to also log elsewhere.
func LogHandler(ctx context.Context) slog.Handler {
	return slog.NewTextHandler(logWriter{ctx}, &slog.HandlerOptions{
		ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
				return slog.Attr{} // a LogLine has its own time
			}
			return a
		},
	})
}

type logWriter struct{ ctx context.Context }

func (w logWriter) Write(line []byte) (int, error) {
	jobrun.ReportLog(w.ctx, strings.TrimSuffix(string(line), "\n"))
	return len(line), nil
}
