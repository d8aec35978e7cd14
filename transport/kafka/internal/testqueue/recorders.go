package testqueue

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// Notices records a source's notices. Revoked lanes drain at once unless NeverDrain is set.
type Notices struct {
	NeverDrain  bool
	Risks       sync.Map // the latest []risk.Risk by check
	mu          sync.Mutex
	status      core.Status
	revoking    []core.Lane
	late        []time.Duration
	Redelivered int // jobs reported as redelivered after a crash
}

// State implements core.Notices.
func (n *Notices) State(s core.Status) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.status = s
}

// Event implements core.Notices.
func (n *Notices) Event(event *core.Event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch event.Kind {
	case core.EventDelayLate:
		n.late = append(n.late, event.Wait)
	case eventkind.Risks:
		n.Risks.Store(event.Cause, event.Risks)
	case core.EventRedelivered:
		n.Redelivered += event.N
	}
}

// Lateness returns the reported lateness of each delayed job.
func (n *Notices) Lateness() []time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.late
}

// Revoking implements core.Notices.
func (n *Notices) Revoking(lanes []core.Lane, _ time.Time) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.revoking = append(n.revoking, lanes...)
	if n.NeverDrain {
		return nil
	}
	drained := make(chan struct{})
	close(drained)
	return drained
}

// Status returns the latest status.
func (n *Notices) Status() core.Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// Revoked returns the lanes whose revocation was announced.
func (n *Notices) Revoked() []core.Lane {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.revoking
}

// Log collects log output. It is safe for concurrent use.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// Has reports whether one line contains all the words.
func (l *Log) Has(words ...string) bool {
	for line := range strings.Lines(l.String()) {
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
			return true
		}
	}
	return false
}

func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
