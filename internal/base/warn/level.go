package warn

import (
	"context"
	"log/slog"
)

// infoHandler logs every line at info level.
type infoHandler struct{ next slog.Handler }

func (h infoHandler) Enabled(ctx context.Context, _ slog.Level) bool {
	return h.next.Enabled(ctx, slog.LevelInfo)
}

func (h infoHandler) Handle(ctx context.Context, record slog.Record) error {
	record.Level = slog.LevelInfo
	return h.next.Handle(ctx, record)
}

func (h infoHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return infoHandler{h.next.WithAttrs(attrs)}
}

func (h infoHandler) WithGroup(name string) slog.Handler { return infoHandler{h.next.WithGroup(name)} }
