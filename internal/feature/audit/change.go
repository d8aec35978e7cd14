package audit

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

// shownIDs is the most values of a list that a target names.
const shownIDs = 5

// Change is an action in progress. An interface begins and ends it, and the code that does the work
// finds it in its context and adds what only it knows. It is safe for concurrent use. The methods of
// a nil Change do nothing, so that work which is not audited needs no test.
type Change struct {
	trail  *Trail
	summed bool

	mu        sync.Mutex
	entry     Entry
	counted   bool
	discarded bool
	// err is the error that Report has received. End prefers it to its own argument.
	err   error
	ended bool
}

// Begin returns a change that is recorded by itself when it ends.
func (t *Trail) Begin(kind Kind, caller Caller, action string) *Change {
	return &Change{trail: t, entry: Entry{At: time.Now(), Kind: kind, Caller: caller, Action: action, Target: map[string]string{}}}
}

// BeginSummed is Begin for traffic that is too frequent for an entry per request.
func (t *Trail) BeginSummed(caller Caller, action string) *Change {
	c := t.Begin(KindTraffic, caller, action)
	c.summed = true
	return c
}

type changeKey struct{}

// With returns a context in which From finds c.
func With(ctx context.Context, c *Change) context.Context {
	return context.WithValue(ctx, changeKey{}, c)
}

// From returns the change that ctx belongs to, or nil.
func From(ctx context.Context) *Change {
	c, _ := ctx.Value(changeKey{}).(*Change)
	return c
}

// update calls edit unless the change has ended.
func (c *Change) update(edit func()) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended {
		edit()
	}
}

// Caller returns who has asked for the change.
func (c *Change) Caller() (caller Caller) {
	c.update(func() { caller = c.entry.Caller })
	return caller
}

// Describe adds a member to the target, unless it has no value. Do not pass a payload.
func (c *Change) Describe(name string, values ...string) {
	shown := slicex.Map(values[:min(len(values), shownIDs)], func(value string) string { return Recorded(name, value) })
	text := strings.Join(shown, ", ")
	if len(values) > shownIDs {
		text += fmt.Sprintf(" and %d more", len(values)-shownIDs)
	}
	if text != "" {
		c.update(func() { c.entry.Target[name] = text })
	}
}

// Start records a long action before its work, so that it leaves a trace if its program is killed.
func (c *Change) Start() {
	c.update(func() {
		if c.entry.ID == "" {
			c.counted = true
			c.entry.ID = newID()
			c.entry.Outcome = Started
			c.trail.record(c.entry)
		}
	})
}

// Count sets the number of objects that have been changed so far. Without it, a change that
// succeeds counts as one.
func (c *Change) Count(done int) {
	c.update(func() {
		c.entry.Count = done
		c.counted = true
	})
}

// Report sets the result of an action on many objects. Its error counts even if End gets none, as
// after a response whose status was sent early.
func (c *Change) Report(done, skipped, failed int, err error) {
	c.update(func() {
		c.entry.Count = done
		c.entry.Skipped = skipped
		c.entry.Failed = failed
		c.counted = true
		c.err = err
	})
}

// AtLeast says that the count is a lower bound.
func (c *Change) AtLeast() {
	c.update(func() { c.entry.AtLeast = true })
}

// Discard says that the action changes nothing. End then records it only if it has started or has
// a count after all.
func (c *Change) Discard() {
	c.update(func() { c.discarded = true })
}

// Refuse ends a change that the caller has no right to make.
func (c *Change) Refuse(reason string) {
	c.update(func() {
		c.ended = true
		c.entry.Kind = KindRefused
		c.entry.Outcome = Refused
		c.entry.Error = reason
		c.trail.sum(c.entry)
	})
}

// End records the change. cancelled tells whether its caller has stopped it. Later calls do nothing.
func (c *Change) End(err error, cancelled bool) {
	c.update(func() {
		c.ended = true
		if c.discarded && c.entry.ID == "" && c.entry.Count == 0 {
			return
		}
		e, err := c.entry, cmp.Or(c.err, err)
		e.DurationMS = time.Since(e.At).Milliseconds()
		switch {
		case err != nil && cancelled:
			e.Outcome = Interrupted
			e.Error = err.Error()
		case err != nil:
			e.Outcome = Failed
			e.Error = err.Error()
		case e.Failed > 0:
			e.Outcome = Failed
		case c.counted:
			e.Outcome = OK
		default:
			e.Outcome = OK
			e.Count = 1
		}
		if c.summed {
			c.trail.sum(e)
		} else {
			c.trail.record(e)
		}
	})
}
