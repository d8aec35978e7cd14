// Package workflows runs seeded random graphs on three brokers and three hosts, and compares
// their outcomes and the handlers' log with a reference model.
package workflows

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

const (
	fullSize = 500
	waveSize = 25 // graphs that are submitted together
)

func TestEachStepRunsOnceWithoutFaults(t *testing.T) {
	t.Parallel()
	n := 20
	if testenv.IsFull() {
		testserver.AdmitHeavy(t)
		n = fullSize
	}
	c := newCluster(t, 30*time.Second, time.Hour)
	for seed := range n {
		c.submit(generate(seed))
	}
	c.awaitEnd()
	if repeats := c.check(); repeats > 0 {
		t.Errorf("%d runs were repeated", repeats)
	}
}

func TestWorkflowsEndThroughKillsAndStoreRestarts(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	testserver.AdmitHeavy(t)
	c := newCluster(t, 3*time.Second, time.Minute)
	for wave := range fullSize / waveSize {
		for i := range waveSize {
			c.submit(generate(fullSize + wave*waveSize + i))
		}
		c.await("most workflows of the wave have started", func() bool {
			return len(readLog(t, c.LedgerFile)) > len(c.graphs)-waveSize/2
		})
		victim := wave % len(c.hosts)
		switch wave % 5 {
		case 1:
			c.restartStore(func() {})
		case 3: // the host dies with outcomes that it could not store
			c.restartStore(c.hosts[victim].Kill)
			c.startHost(victim)
		default:
			c.hosts[victim].Kill()
			c.startHost(victim)
		}
	}
	c.awaitEnd()

	store, keys := c.store.Client(), []string(nil)
	defer func() {
		if len(keys) > 0 {
			t.Log("keys in the store:", keys)
		}
	}()
	readKeys := func() int {
		keys = e2e.Keys(t, store, "*{workflows}*")
		return len(keys)
	}
	if readKeys() == 0 {
		t.Error("the store has no workflow key before the retention has passed")
	}
	c.await("the store has no workflow key", func() bool { return readKeys() == 0 })
	t.Log("repeated runs:", c.check())
}

// restartStore kills the store, and calls during at the end of its outage.
func (c *cluster) restartStore(during func()) {
	c.store.Kill()
	time.Sleep(time.Second) // running handlers return meanwhile
	during()
	c.store.Restart()
}

// check compares every workflow with its model, and returns the number of repeated runs.
func (c *cluster) check() (repeats int) {
	log, states := readLog(c.T, c.LedgerFile), map[string]int{}
	for _, g := range c.graphs {
		m := modelOf(g)
		problems, n := m.checkLog(g.id, log[g.id])
		problems = append(problems, m.checkOutcome(c.outcomes[g.id])...)
		if len(problems) > 0 {
			definition, _ := json.Marshal(g.steps)
			c.T.Errorf("%s: %q\ngraph: %s\nlog: %v", g.id, problems, definition, log[g.id])
		}
		repeats += n
		for _, e := range m {
			states[e.state()]++
		}
	}
	c.T.Logf("%d workflows, steps: %v", len(c.graphs), states)
	return repeats
}
