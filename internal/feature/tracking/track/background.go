package track

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/internal/state/writer"
)

// awakeFor is how long the loops go on after a use. It outlasts the pause between two admissions of an idle engine.
const awakeFor = 2 * idleAfter

// background runs the tasks of a tracker as the streams of a writer, so a task without work has no goroutine or timer.
// Unlike a writer, it can resume after it has stopped.
type background struct {
	// Tasks and loops are added before the first use.
	tasks, loops []*task

	usedAt  atomic.Int64 // Unix milliseconds
	holders atomic.Int64
	current atomic.Pointer[period]
	// stopped is held from stop to resume.
	stopped sync.Mutex
}

// period lasts until the next stop.
type period struct {
	ctx    context.Context
	end    context.CancelFunc
	writer *writer.Writer
}

func newPeriod() *period {
	ctx, end := context.WithCancel(context.Background())
	return &period{ctx: ctx, end: end, writer: writer.New()}
}

// task is called after each wake, until it succeeds.
type task struct {
	policy writer.Policy
	run    func(context.Context) error
	stream atomic.Pointer[writer.Stream]
}

func (t *task) wake() { t.stream.Load().Wake() }

// join skips the writer's last round, because Tracker.Drain makes the last writes itself, in their order.
func (t *task) join(p *period) {
	t.stream.Store(p.writer.Stream(t.policy, func(context.Context) error {
		if p.ctx.Err() != nil {
			return nil
		}
		return t.run(p.ctx)
	}))
}

func newBackground() *background {
	b := &background{}
	b.current.Store(newPeriod())
	return b
}

func (b *background) newTask(policy writer.Policy, run func(context.Context) error) *task {
	t := &task{policy: policy, run: run}
	t.join(b.current.Load())
	b.tasks = append(b.tasks, t)
	return t
}

// addLoop calls round after each interval, while the tracker is held or has been used within awakeFor.
func (b *background) addLoop(interval time.Duration, round func(context.Context)) {
	var loop *task
	loop = b.newTask(writer.Policy{Delay: interval}, func(ctx context.Context) error {
		round(ctx)
		if b.holders.Load() > 0 || time.Since(time.UnixMilli(b.usedAt.Load())) < awakeFor {
			loop.wake()
		}
		return nil
	})
	b.loops = append(b.loops, loop)
}

// addFollowUp calls round once, an interval after a use. The round continues by noting a use itself.
func (b *background) addFollowUp(interval time.Duration, round func(context.Context)) {
	b.loops = append(b.loops, b.newTask(writer.Policy{Delay: interval}, func(ctx context.Context) error {
		round(ctx)
		return nil
	}))
}

// keepAwake notes a use.
func (b *background) keepAwake() {
	b.usedAt.Store(time.Now().UnixMilli())
	for _, loop := range b.loops {
		loop.wake()
	}
}

// wakeIfHeld notes a read, which starts no loop in a tracker that nobody would drain.
func (b *background) wakeIfHeld() {
	if b.holders.Load() > 0 {
		b.keepAwake()
	}
}

// stop interrupts the tasks and waits for them. Until resume, wakes are ignored.
func (b *background) stop(ctx context.Context) {
	b.stopped.Lock()
	p := b.current.Load()
	p.end()
	_ = p.writer.Close(ctx) // No task must arrive, so there is no error.
}

func (b *background) resume() {
	defer b.stopped.Unlock()
	p := newPeriod()
	for _, t := range b.tasks {
		t.join(p)
	}
	b.current.Store(p)
}
