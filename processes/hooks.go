package processes

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/shared/supervision"
)

// Hooks are optional lifecycle callbacks. They run in the OS process that runs the handlers;
// with supervision.IsolationOS, that is each replica's child. A panic in a hook is logged, and in Init it
// counts as an error.
type Hooks struct {
	// Init runs before the process first subscribes. ctx is cancelled when the process stops.
	// A *core.SetupError fails the process; other errors are retried under its restart policy.
	Init func(ctx context.Context, process string) error
	// Drain runs when shutdown begins. Fetching has stopped, but handlers may still be
	// running.
	Drain func(process string)
	// Shutdown runs after all handlers have returned, except stuck ones. The manager waits for
	// it.
	Shutdown func(process string)
	// Exception runs when a replica or child process crashes or a handler panics. It may be
	// called concurrently and must not block.
	Exception func(process string, err error)
}

// hook calls fn and turns a panic into a logged error.
func (p *process) hook(name string, fn func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &panicError{v}
			p.logger.Error("hook.panicked", "hook", name, "error", mask.URL(fmt.Sprint(v)), "stack", string(debug.Stack()))
		}
	}()
	return fn()
}

// hookStop calls the hook Drain or Shutdown, if it is set.
func (p *process) hookStop(name string, fn func(process string)) {
	if fn != nil {
		_ = p.hook(name, func() error { fn(p.spec.Name); return nil }) // hook logs the error
	}
}

func (p *process) hookException(err error) {
	if fn := p.host.opts.Hooks.Exception; fn != nil {
		_ = p.hook("exception", func() error { fn(p.spec.Name, err); return nil }) // hook logs the error
	}
}

// hookInit retries Init until it succeeds, and reports whether the process may start.
func (p *process) hookInit(ctx context.Context) bool {
	fn := p.host.opts.Hooks.Init
	if fn == nil {
		return true
	}
	for crashes := 1; ctx.Err() == nil; crashes++ {
		err := p.hook("init", func() error { return fn(ctx, p.spec.Name) })
		switch {
		case err == nil:
			return true
		case isPermanent(err):
			p.fail(err)
			return false
		case p.spec.Restart.Limit > 0 && crashes > p.spec.Restart.Limit:
			p.fail(&supervision.CrashLoopError{Crashes: crashes, Err: err})
			return false
		}
		delay := p.spec.Restart.delay(crashes)
		p.logger.Error("process.init_failed", "error", mask.URL(err.Error()), "tries", crashes, "delay_ms", delay.Milliseconds())
		p.hookException(err)
		wait.Sleep(ctx, delay)
	}
	return false
}
