package processes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"

	"github.com/goconsumer/consumer/internal/base/mask"
)

// maxLine bounds one line of a child's output in the log; longer ones are split.
const maxLine = 8 << 10

// outputLog logs a child's stdout and stderr line by line. Its structured log uses a separate
// pipe.
type outputLog struct {
	logger *slog.Logger

	mu                  sync.Mutex
	partialLineByStream map[string][]byte
	reason              string
}

func newOutputLog(logger *slog.Logger) *outputLog {
	return &outputLog{logger: logger, partialLineByStream: map[string][]byte{}}
}

// stream is a writer for stdout or stderr.
func (o *outputLog) stream(name string) io.Writer {
	return writerFunc(func(text []byte) {
		o.mu.Lock()
		defer o.mu.Unlock()
		rest := append(o.partialLineByStream[name], text...)
		for {
			line, next, ended := bytes.Cut(rest, []byte{'\n'})
			if !ended && len(line) < maxLine {
				break
			}
			if len(line) > maxLine {
				line, next = rest[:maxLine], rest[maxLine:]
			}
			o.line(name, string(line))
			rest = next
		}
		o.partialLineByStream[name] = rest
	})
}

// line logs one line. The caller holds mu.
func (o *outputLog) line(stream, text string) {
	text = strings.TrimRight(text, "\r")
	if o.reason == "" && strings.HasPrefix(text, "fatal error: ") { // printed by the Go runtime
		o.reason = text
	}
	level := slog.LevelInfo
	if stream == "stderr" { // crash messages go to stderr
		level = slog.LevelWarn
	}
	if text != "" {
		o.logger.Log(context.Background(), level, "child.output", "stream", stream, "line", mask.URL(text))
	}
}

// flush logs unterminated final lines.
func (o *outputLog) flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, rest := range o.partialLineByStream {
		o.line(name, string(rest))
	}
	clear(o.partialLineByStream)
}

// fatal returns the Go runtime's first "fatal error" line, or "".
func (o *outputLog) fatal() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.reason
}

// writerFunc is an io.Writer that never fails.
type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

// copyLines copies one line per Write, so that the logs of several children do not interleave.
func copyLines(w io.Writer, r io.Reader) {
	lines := bufio.NewReaderSize(r, 64<<10)
	for {
		line, err := lines.ReadSlice('\n')
		if len(line) > 0 && w != nil {
			_, _ = w.Write(line) // logging is best effort
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}
