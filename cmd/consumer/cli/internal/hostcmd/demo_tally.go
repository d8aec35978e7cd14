package hostcmd

import (
	"sync"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
)

// demoTally counts job outcomes. A final outcome counts once per job ID, even after a
// redelivery.
type demoTally struct {
	mu       sync.Mutex
	seen     map[string]bool
	outcomes map[core.Outcome]int
	// reasons counts the dead letters by their reason.
	reasons map[string]int
	ended   chan struct{} // signals an outcome; capacity 1
}

func newDemoTally() *demoTally {
	return &demoTally{
		seen: map[string]bool{}, outcomes: map[core.Outcome]int{}, reasons: map[string]int{},
		ended: make(chan struct{}, 1),
	}
}

// listen is a core.Listener.
func (d *demoTally) listen(e *core.Event) {
	if e.Kind != eventkind.Finished {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	isFinal := e.Outcome == core.OutcomeSuccess || e.Outcome == core.OutcomeDiscarded || e.Outcome == core.OutcomeDead
	if isFinal && e.Job != nil {
		if d.seen[e.Job.ID] {
			return
		}
		d.seen[e.Job.ID] = true
	}
	d.outcomes[e.Outcome]++
	if e.Outcome == core.OutcomeDead {
		d.reasons[e.Reason]++
	}
	notify.Wake(d.ended)
}

// total returns the number of jobs with a final outcome.
func (d *demoTally) total() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.outcomes[core.OutcomeSuccess] + d.outcomes[core.OutcomeDiscarded] + d.outcomes[core.OutcomeDead]
}
