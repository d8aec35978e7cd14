package publish

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

const (
	// concurrentCommits is how many transactions run before further callers form a group. With two, the
	// client prepares one while the server runs the other.
	concurrentCommits = 2
	// maxGroupWait keeps hung transactions from holding up the callers behind them. Those then go alone, so that
	// each further connection to a frozen server takes only one job.
	maxGroupWait = 100 * time.Millisecond
	// groupLockWait is short, because one caller's wait for a lock holds up its whole group.
	groupLockWait = 10 * time.Millisecond
	// maxGroupCallers and maxGroupedBody bound a group to 4 MiB.
	maxGroupCallers = 64
	maxGroupedBody  = jobtable.MaxSmallBody
)

// groupCommit lets concurrent callers share a transaction, and so its round trip and its write to disk.
// A caller that finds the server idle does not wait.
type groupCommit struct {
	run   transaction
	slots chan struct{}

	mu      sync.Mutex
	waiting []*caller
	// hasSender means that a call of send has yet to take its callers.
	hasSender bool
}

// transaction gets a connection, and only then asks for the statements to commit. It fails at once if ctx has ended.
// A lockWait of 0 sets no limit.
type transaction func(ctx context.Context, lockWait time.Duration, statements func() []pgsql.Statement) error

type caller struct {
	statements []pgsql.Statement
	result     chan error // cap 1
}

func newGroupCommit(run transaction) *groupCommit {
	return &groupCommit{run: run, slots: make(chan struct{}, concurrentCommits)}
}

// alone is a transaction of one caller.
func (c *groupCommit) alone(ctx context.Context, lockWait time.Duration, statements []pgsql.Statement) error {
	return c.run(ctx, lockWait, func() []pgsql.Statement { return statements })
}

// commit is a transaction that other callers may share.
func (c *groupCommit) commit(ctx context.Context, lockWait time.Duration, statements []pgsql.Statement) error {
	if ctx.Err() != nil {
		return c.alone(ctx, lockWait, statements)
	}
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
		return c.alone(ctx, lockWait, statements)
	default:
	}
	member := c.join(statements)
	for patience := time.After(maxGroupWait); ; {
		select {
		case err := <-member.result:
			if pgsql.IsRefusal(err) { // Nothing is committed, and the cause may be another caller's job.
				return c.alone(ctx, lockWait, statements)
			}
			return err
		case <-patience:
		case <-ctx.Done():
		}
		if c.leave(member) {
			return c.alone(ctx, lockWait, statements)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

func (c *groupCommit) join(statements []pgsql.Statement) *caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	member := &caller{statements: statements, result: make(chan error, 1)}
	c.waiting = append(c.waiting, member)
	if !c.hasSender {
		c.hasSender = true
		go c.send()
	}
	return member
}

// leave reports false if the caller's statements are on a connection.
func (c *groupCommit) leave(member *caller) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.Index(c.waiting, member)
	if at >= 0 {
		c.waiting = slices.Delete(c.waiting, at, at+1)
	}
	return at >= 0
}

// send commits one group. It uses no caller's context, because the end of one must not fail the others.
func (c *groupCommit) send() {
	c.slots <- struct{}{}
	defer func() { <-c.slots }()
	group := sync.OnceValue(c.take)
	err := c.run(context.Background(), groupLockWait, func() (statements []pgsql.Statement) {
		for _, member := range group() {
			statements = append(statements, member.statements...)
		}
		return statements
	})
	for _, member := range group() {
		member.result <- err
	}
}

// take removes the next group from the waiting callers, and starts a sender for the rest.
func (c *groupCommit) take() []*caller {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(c.waiting), maxGroupCallers)
	group := slices.Clone(c.waiting[:n])
	c.waiting = slices.Delete(c.waiting, 0, n)
	c.hasSender = len(c.waiting) > 0
	if c.hasSender {
		go c.send()
	}
	return group
}
