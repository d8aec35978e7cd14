package publish

import (
	"context"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
)

const (
	// concurrentCommits is how many transactions run before further callers form a group. With two, the
	// client prepares one while the server runs the other.
	concurrentCommits = 2
	// maxGroupWait keeps slow or hung transactions from holding up the callers behind them.
	maxGroupWait = 10 * time.Millisecond
	// groupLockWait is short, because one caller's wait for a lock holds up its whole group.
	groupLockWait = 10 * time.Millisecond
	// maxGroupCallers and maxGroupedBody bound a group to 4 MiB.
	maxGroupCallers = 64
	maxGroupedBody  = 64 << 10
)

// groupCommit lets concurrent callers share a transaction, and so its round trip and its write to disk.
// A caller that finds the server idle does not wait.
type groupCommit struct {
	run   transaction
	slots chan struct{}

	mu   sync.Mutex
	open *group // takes the next caller; nil if no group waits
}

// transaction commits statements. A lockWait of 0 sets no limit.
type transaction func(ctx context.Context, lockWait time.Duration, statements []pgsql.Statement) error

// group is one shared transaction.
type group struct {
	callers []caller // guarded by groupCommit.mu while the group is open
	done    chan struct{}
	err     error // set before done is closed
}

type caller struct {
	ctx        context.Context
	statements []pgsql.Statement
}

func newGroupCommit(run transaction) *groupCommit {
	return &groupCommit{run: run, slots: make(chan struct{}, concurrentCommits)}
}

// commit is a transaction that other callers may share. If ctx ends first, they may still be committed.
func (c *groupCommit) commit(ctx context.Context, lockWait time.Duration, statements []pgsql.Statement) error {
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
		return c.run(ctx, lockWait, statements)
	default:
	}
	g := c.join(caller{ctx: ctx, statements: statements})
	select {
	case <-g.done:
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil: // The group may have left this caller out.
		return ctx.Err()
	case pgsql.IsRefusal(g.err): // Nothing is committed, and the cause may be another caller's job.
		return c.run(ctx, lockWait, statements)
	}
	return g.err
}

func (c *groupCommit) join(member caller) *group {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil || len(c.open.callers) == maxGroupCallers {
		c.open = &group{done: make(chan struct{})}
		go c.send(c.open)
	}
	c.open.callers = append(c.open.callers, member)
	return c.open
}

// send uses no caller's context, because the end of one must not fail the others.
func (c *groupCommit) send(g *group) {
	defer close(g.done)
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-time.After(maxGroupWait):
	}
	c.mu.Lock()
	if c.open == g {
		c.open = nil
	}
	c.mu.Unlock()
	var statements []pgsql.Statement
	for _, member := range g.callers {
		if member.ctx.Err() == nil {
			statements = append(statements, member.statements...)
		}
	}
	g.err = c.run(context.Background(), groupLockWait, statements)
}
