package e2e

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"
)

// Logged returns the job ids of the log lines with the message.
func (p *Program) Logged(msg string) (ids []string) {
	p.t.Helper()
	for line := range strings.Lines(p.Stderr.String()) {
		if strings.Contains(line, `"msg":"`+msg+`"`) {
			ids = append(ids, IDOf(line))
		}
	}
	return ids
}

// Buffer collects output while others read it.
type Buffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// Tail is the end of the output, for messages of failed tests.
func (b *Buffer) Tail() string {
	text := b.String()
	return text[max(0, len(text)-4000):]
}

// LogEntry is a log line of a host.
type LogEntry struct {
	Time                        time.Time
	Msg, Process, Fault, Reason string
	Error                       string
	Count                       int
	Restarted, Started, Stopped []string
}

// Entries are the log lines with one of the messages.
func (p *Program) Entries(messages ...string) []LogEntry {
	p.t.Helper()
	var found []LogEntry
	for line := range strings.Lines(p.Stderr.String()) {
		var e LogEntry
		if strings.HasSuffix(line, "\n") && json.Unmarshal([]byte(line), &e) == nil && slices.Contains(messages, e.Msg) {
			found = append(found, e)
		}
	}
	return found
}

// Outages is Entries for the first line of each outage. Its later lines have a count.
func (p *Program) Outages(messages ...string) []LogEntry {
	p.t.Helper()
	return slices.DeleteFunc(p.Entries(messages...), func(e LogEntry) bool { return e.Count > 0 })
}
