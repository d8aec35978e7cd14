package processes

import (
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/engineapi/snapshot"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Status returns the last reported health. The counters below also come from that report.
func (c *child) Status() core.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.status == (childStatus{}) {
		return core.Status{Reason: "the child process is starting"}
	}
	return c.state()
}

// Abort forces shutdown: the child requeues its jobs immediately.
func (c *child) Abort() { c.abort.Do(func() { close(c.aborting) }) }

// WindDown makes the child exit after its running jobs, with no time limit.
func (c *child) WindDown() { c.send(command{Op: opWindDown}) }

func (c *child) Pause() { c.changeOverride(func(o *supervision.Override) { o.Paused = true }) }

func (c *child) Resume() { c.changeOverride(func(o *supervision.Override) { o.Paused = false }) }

func (c *child) SetConcurrency(n int) {
	c.changeOverride(func(o *supervision.Override) { o.Concurrency = n })
}

func (c *child) changeOverride(change func(*supervision.Override)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.override
	change(&c.override)
	if c.serving && c.override != before {
		notify.Wake(c.overrideChanged)
	}
}

// overridePending reports whether the child may still be working with an earlier override.
func (c *child) overridePending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.serving && c.status.Override != c.override
}

func (c *child) lastStatus() childStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

func (c *child) Slots() int { return c.lastStatus().Slots }

func (c *child) Running() int { return c.lastStatus().Running }

func (c *child) Held() int { return c.lastStatus().Held }

func (c *child) Stuck() int { return c.lastStatus().Stuck }

func (c *child) Finished() int64 { return c.lastStatus().Finished }

func (c *child) LongestRunning(n int) []snapshot.RunningJob {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.longest[:min(n, len(c.longest), c.status.Running)]
}
