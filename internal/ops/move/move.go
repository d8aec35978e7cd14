// Package move transfers waiting jobs and dead letters from one process to another.
package move

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport"
)

// moveGrace is how long the current batch may continue after a move is cancelled.
// Finishing the batch avoids duplicates.
const moveGrace = 10 * time.Second

// Options configure Run.
type Options struct {
	Limit int // jobs and dead letters together; 0 = all
	// Dead also moves the dead letters, which stay dead letters.
	Dead     bool
	DryRun   bool         // report the broker's counts and move nothing
	Progress func(Report) // called after each batch; may be nil
	// AcceptRepeats allows a source with jobs that may have run, or that the target has got too.
	AcceptRepeats bool
	// Note gets a sentence for each previous address at which jobs may be left. It may be nil.
	Note func(string)
}

// Report counts the jobs that the target has confirmed.
type Report struct {
	Ready   int `json:"ready"`
	Delayed int `json:"delayed"`
	Dead    int `json:"dead"`
	// Incomplete means that the counts are lower bounds: the target has not confirmed all of a batch, or
	// in a dry run, the broker does not report all numbers.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Total returns the sum of all counts.
func (r Report) Total() int { return r.Ready + r.Delayed + r.Dead }

type move struct {
	deps     *Deps
	from, to *config.Process
	previous *addresses.Previous // the address of from; nil in a move to another process
	opts     Options
	report   Report
	cycle    *cycleDetector
	// largest is the size of the largest message that the target has confirmed.
	largest int
}

// Run transfers the waiting jobs of one process to another. A job leaves the source only
// after the target has confirmed it, so a crash duplicates at most one batch and loses
// nothing. Publish hooks do not run, because the jobs are not new.
func Run(ctx context.Context, deps *Deps, from, to string, opts Options) (Report, error) {
	source, _, err := host.DriverAs[transport.Drainer](deps.Connections, from, "move")
	if err != nil {
		return Report{}, err
	}
	target, _, err := deps.Connections.Resolve(to)
	if err != nil {
		return Report{}, err
	}
	if queueAddress(deps.Connections, source) == queueAddress(deps.Connections, target) {
		return Report{}, host.Errorf(host.ErrInvalid, "processes %s and %s use the same queue, so there is nothing to move", from, to)
	}
	m := &move{deps: deps, from: source, to: target, opts: opts}
	err = m.countOrRun(ctx)
	return m.report, err
}

func (m *move) countOrRun(ctx context.Context) error {
	driver, err := m.deps.Connections.CurrentDriver(m.from.Transport)
	if err != nil {
		return err
	}
	drainer, canDrain := driver.(transport.Drainer)
	if !canDrain {
		return host.Errorf(errors.ErrUnsupported, "transport %s does not support move", m.from.Transport)
	}
	err = m.checkPosition(ctx, driver)
	if err != nil {
		return err
	}
	if m.opts.DryRun {
		return m.count(ctx)
	}
	return m.run(ctx, drainer)
}

// isSwitch reports whether the jobs stay with their process, which has a new address.
func (m *move) isSwitch() bool { return m.from.Name == m.to.Name }

func (m *move) run(ctx context.Context, drainer transport.Drainer) error {
	err := m.checkOrderHolds(ctx, drainer)
	if err != nil {
		return err
	}
	port, err := m.deps.Publishers.Port(ctx, m.to.Name)
	if err != nil {
		return err
	}
	if m.deps.Queues.HasSharedEntry(m.to) { // Other subscribers have had the jobs, or have them in their own backlogs.
		port = host.DirectPort(port)
	}
	var dead *deadMove
	if m.opts.Dead { // opened first, so that an unsuitable store fails before anything moves
		dead, err = m.openDead(ctx)
		if err != nil {
			return err
		}
	}
	m.cycle = m.newCycleDetector(ctx)
	if tracker := m.deps.Tracker; tracker != nil {
		if err := tracker.Check(ctx); err != nil {
			return err
		}
	}
	finishing, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(moveGrace, abort) })()
	limit := max(m.opts.Limit-m.report.Total(), 0)
	change := host.Change{Kind: host.Move, Process: m.from.Name, Target: m.to.Name}
	err = m.deps.Features.Change(finishing, change, func(path *host.Path) error {
		return drainer.Drain(finishing, m.deps.Binding(m.from), limit, func(batch []transport.StoredJob) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return m.publishUncancelled(finishing, path, port, batch)
		})
	})
	if err != nil || dead == nil {
		return err
	}
	change.Place = host.InDeadLetters
	return m.deps.Features.Change(finishing, change, func(path *host.Path) error {
		return dead.source.Visit(ctx, func(page deadletter.Page) error { return cmp.Or(dead.page(finishing, path, page), ctx.Err()) })
	})
}

func (m *move) count(ctx context.Context) error {
	stats, err := m.deps.Queues.InspectQueue(ctx, m.from)
	if errors.Is(err, host.ErrNoCounts) {
		err = nil
	} else if err == nil && m.opts.Dead {
		stats.Dead, err = m.deps.Queues.CountDead(ctx, m.from, stats.Dead)
	}
	take := func(n *int64) int {
		if n == nil {
			m.report.Incomplete = true
			return 0
		}
		return min(int(*n), m.room())
	}
	m.report.Ready += take(stats.Ready)
	m.report.Delayed += take(stats.Delayed)
	if m.opts.Dead {
		m.report.Dead += take(stats.Dead)
	}
	return err
}

// room is how many more jobs the limit allows.
func (m *move) room() int { return cmp.Or(m.opts.Limit, math.MaxInt) - m.report.Total() }

func (m *move) progress() {
	if m.opts.Progress != nil {
		m.opts.Progress(m.report)
	}
}
