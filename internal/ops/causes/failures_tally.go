package causes

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// maxUnixTime is in the year 9999, the last that JSON can hold. A foreign record may be beyond it.
const maxUnixTime = 253_400_000_000

// failure is a failing job or a dead letter.
type failure struct {
	id, jobType, err string
	at               time.Time // zero = unknown
	dead             bool
	due              bool
	held             bool // it is due, and waits for a breaker
}

// failureTally collects the groups of one process. It is safe for concurrent use.
type failureTally struct {
	process  *config.Process
	capacity int

	mu        sync.Mutex
	groups    map[string]*FailureGroup
	ungrouped int
	sum       ProcessFailures
}

func (t *failureTally) add(f failure) {
	id := errtext.CauseID(f.jobType, f.err)
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.dead {
		t.sum.Dead++
	} else {
		t.sum.Failing++
	}
	if t.groups[id] == nil {
		if len(t.groups) == t.capacity {
			t.ungrouped++
			return
		}
		t.groups[id] = &FailureGroup{ID: id, Process: t.process.Name, Type: excerpt(f.jobType), Cause: errtext.Cause(f.err)}
	}
	t.groups[id].add(f)
}

func (t *failureTally) warnf(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sum.Warnings = append(t.sum.Warnings, fmt.Sprintf(format, args...))
}

func (t *failureTally) fail(source string, err error) {
	t.warnf("read %s: %s", source, excerpt(host.Masked(err)))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sum.Err = cmp.Or(t.sum.Err, err)
}

func (g *FailureGroup) add(f failure) {
	// A dead letter is the better example, because it stays until someone has looked at it.
	isLatest := !f.at.Before(g.exampleAt)
	isBestDeadLetter := f.dead && (g.Dead == 0 || isLatest)
	isBestWithoutDeadLetters := g.Dead == 0 && isLatest
	if isBestDeadLetter || isBestWithoutDeadLetters {
		g.ExampleID = excerpt(f.id)
		g.ExampleError = excerpt(f.err)
		g.exampleAt = f.at
	}
	if f.dead {
		g.Dead++
	} else {
		g.Failing++
	}
	if f.due {
		g.Due++
	}
	if f.held {
		g.Held++
	}
	if f.at.Unix() <= 0 || f.at.Unix() > maxUnixTime {
		return
	}
	// A dead letter has its time in whole seconds, so all failures do.
	at := f.at.Truncate(time.Second).UTC()
	if g.FirstAt.IsZero() || at.Before(g.FirstAt) {
		g.FirstAt = at
	}
	if at.After(g.LastAt) {
		g.LastAt = at
	}
}

// excerpt returns a bounded copy of text that does not keep the whole job in memory.
func excerpt(text string) string { return strings.Clone(errtext.Cut(text, maxExampleBytes)) }
