package cli

import (
	"io"
	"log/slog"
	"os"
	"sync"

	"golang.org/x/term"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// openLog creates the logger from --log-format and --log-level. It writes to stderr unless
// logWriter is set.
func (p *program) openLog() error {
	quietClients()
	if p.logWriter == nil {
		p.logWriter = &serialWriter{w: p.process.Stderr}
	}
	var level slog.Level
	switch p.logLevel {
	case "debug", "info", "warn", "error":
		if err := level.UnmarshalText([]byte(p.logLevel)); err != nil {
			return err
		}
	default:
		return usageErrorf("--log-level=%s must be one of debug, info, warn, error", p.logLevel)
	}
	options := &slog.HandlerOptions{Level: level}
	format := p.logFormat
	if format == "auto" {
		format = "json"
		if isTerminal(p.process.Stderr) {
			format = "text"
		}
		p.logFormat = format // child processes inherit the resolved format
	}
	switch format {
	case "json":
		p.logger = slog.New(slog.NewJSONHandler(rawjson.TerminalWriter(p.logWriter), options))
	case "text":
		p.logger = slog.New(slog.NewTextHandler(rawjson.TerminalWriter(p.logWriter), options))
	default:
		return usageErrorf("--log-format=%s must be one of auto, json, text", p.logFormat)
	}
	return nil
}

// serialWriter serializes concurrent writes.
type serialWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (s *serialWriter) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.Write(p)
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
