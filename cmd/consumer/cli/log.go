package cli

import (
	"io"
	"log/slog"
	"os"
	"sync"

	"golang.org/x/term"
)

// openLog makes the logger of --log-format and --log-level: lines on stderr.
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
		p.logFormat = format // children log alike
	}
	switch format {
	case "json":
		p.logger = slog.New(slog.NewJSONHandler(p.logWriter, options))
	case "text":
		p.logger = slog.New(slog.NewTextHandler(p.logWriter, options))
	default:
		return usageErrorf("--log-format=%s must be one of auto, json, text", p.logFormat)
	}
	return nil
}

// serialWriter lets the lines of several writers through one at a time.
type serialWriter struct {
	mu sync.Mutex
	w  io.Writer
}

// Write passes p on.
func (s *serialWriter) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.Write(p)
}

// isTerminal says whether a person is at the other end of a stream.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
