package history

import (
	"strings"
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

const (
	// OtherType stands for malformed jobs, and for job types beyond the limits on their number and length.
	OtherType = "(other)"

	// maxTypes is the most job types of a process in one bucket, besides OtherType.
	maxTypes     = 50
	maxTypeBytes = 200
)

// counter tallies the jobs of one process between two flushes.
type counter struct {
	onNewType func() // called with mu held

	mu       sync.Mutex
	types    map[string]*tally
	lastType string
	last     *tally // nil, or the tally of lastType
}

// listen is a core.Listener. It allocates only for a job type that is new to the counter.
func (c *counter) listen(e *core.Event) {
	if e.Kind == eventkind.Finished {
		jobType := OtherType
		if e.Job != nil {
			jobType = e.Job.Type
		}
		c.count(jobType, e)
	}
}

func (c *counter) count(jobType string, e *core.Event) {
	outcome := -1
	switch e.Outcome {
	case core.OutcomeSuccess:
		outcome = completed
	case core.OutcomeDiscarded:
		outcome = discarded
	case core.OutcomeDead:
		outcome = dead
	case core.OutcomeRequeued:
		if e.Failed() {
			outcome = retried
		}
	default:
		// Among the other outcomes, only a handler's own deferral has times that count.
		if e.Outcome != core.OutcomeDeferred || e.Reason == jobrun.ReasonPostponed {
			return
		}
	}
	c.mu.Lock()
	if c.last == nil || c.lastType != jobType {
		c.last = c.tallyOf(jobType)
		c.lastType = jobType
	}
	t := c.last
	if outcome >= 0 {
		t[outcome]++
	}
	if e.Wait > 0 {
		t[waitSum] += float64(e.Wait)
		t[waitBins+binOf(e.Wait)]++
	}
	if e.Cost > 0 {
		t[runSum] += float64(e.Cost)
		t[runBins+binOf(e.Cost)]++
	}
	c.mu.Unlock()
}

func (c *counter) tallyOf(jobType string) *tally {
	t := c.types[jobType]
	switch {
	case t != nil:
		return t
	case jobType != OtherType && (len(c.types) >= maxTypes || len(jobType) > maxTypeBytes):
		return c.tallyOf(OtherType)
	}
	t = new(tally)
	c.types[strings.Clone(jobType)] = t
	c.onNewType()
	return t
}

// take returns the encoded tallies by type and resets them. Idle types make room for others.
func (c *counter) take() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastType = ""
	c.last = nil
	taken := map[string]string{}
	for jobType, t := range c.types {
		if text := t.encode(); text != "" {
			taken[jobType], *t = text, tally{}
		} else {
			delete(c.types, jobType)
		}
	}
	return taken
}
