package app

import (
	"context"
	"errors"
	"io"
	"regexp"

	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

var errLogUnread = writeerr.Mark(writeerr.Lost, errors.New("nothing was reading stderr"))

// vitalLine matches the lines of the audit trail and of dead letters, as JSON or text. They may be the only record.
var vitalLine = regexp.MustCompile(`^.{0,100}\bmsg"?[:=]"?(audit\.|job\.dead|job\.held|dead[_ ]letter)`)

// BufferLog keeps a stderr that nobody reads from stopping the program. Call it before OpenLog.
func (p *Program) BufferLog() {
	p.logBuffer = newBufferedLog(p.Process.Stderr, vitalLine.Match)
	p.LogWriter = p.logBuffer
}

// FlushLog writes the buffered lines, unless their reader is stalled.
func (p *Program) FlushLog() {
	if p.logBuffer != nil {
		p.logBuffer.Flush()
	}
}

// Stderr returns the writer for remarks and errors, which must not block a host either.
func (p *Program) Stderr() io.Writer {
	if p.logBuffer != nil {
		return p.logBuffer
	}
	return p.Process.Stderr
}

// reportDroppedLines is the wiring.Extra that makes them a problem.
func (w *bufferedLog) reportDroppedLines(s *wiring.Service) (host.Attachment, error) {
	if w == nil {
		return host.Attachment{}, nil
	}
	stop := w.OnDrop(func() { s.Stores.WriteErrors().Note(writeerr.Log, "", errLogUnread) })
	return host.Attachment{Name: "log", Finish: func(context.Context) error {
		stop()
		return nil
	}}, nil
}
