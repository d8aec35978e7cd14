package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/internal/wiring/handlers"
	"github.com/goconsumer/consumer/transport"
)

// Worker runs jobs inside your program, with the supervision, retries and dead letters of
// consumer run. It installs no signal handlers and opens no port.
//
// Register handlers in a func(*Worker), and the same function also serves
// cli.Options.Handlers and consumertest.Run.
type Worker struct {
	handlersRef //nolint:unused // handlers.Of reads it through a promoted method
	// Both are nil in a worker that the command line runs.
	run    func(context.Context) error
	client *Client
}

type handlersRef = handlers.Ref //nolint:unused // keeps the embedded field unexported

func newWorker(o *opener, client *Client) *Worker {
	w := &Worker{client: client}
	w.run = func(ctx context.Context) error { return o.run(ctx, w) }
	handlers.Attach(w, o.registry)
	return w
}

// NewWorker returns a worker for a queue; [Consume] adds more. On Redis and PostgreSQL it keeps the shared state and the
// job records on the driver's server; with another broker, pass [WithState]. An invalid option is reported by [Worker.Run].
// The driver stays yours: close it after Run has returned.
func NewWorker(driver core.Driver, queue string, options ...Option) *Worker {
	o := newOpener(append([]Option{Consume(queue)}, options...))
	return newWorker(o, borrow(o.openDriver(driver, host.RoleHost)))
}

// LoadWorker returns a worker for the enabled processes of a config file, or for those
// named by [Consume]. The arguments are those of [LoadClient]. The admin section is not
// used, and isolation: os is an error; both need cli.Main.
//
// It is needed only if a program reads a config file, but must keep its own main and flags. Otherwise use
// [NewWorker] or cli.Main.
func LoadWorker(path string, transports []transport.Transport, options ...Option) (*Worker, error) {
	o := newOpener(options)
	service, err := o.openFile(path, transports, host.RoleHost)
	if err != nil {
		return nil, err
	}
	return newWorker(o, borrow(service, nil)), nil
}

// Use wraps every handler in middleware. The first is outermost. It panics after Run.
func (w *Worker) Use(middleware ...Middleware) {
	handlers.Of(w).Register(func(r *core.Registry) error {
		r.Use(middleware...)
		return nil
	})
}

// Client returns a client that shares the worker's connections, and needs no closing. After [NewWorker] it
// works for as long as the driver is open. After [LoadWorker], Run closes the drivers when it returns, so
// code that may publish later needs [LoadClient].
func (w *Worker) Client() *Client {
	if w.client == nil {
		return &Client{serviceHandle: wiring.NewHandle(handlers.Of(w).Service), commandHooks: &handlers.Of(w).Hooks}
	}
	return w.client
}

// Run handles jobs until ctx ends. It then lets running jobs finish within the shutdown
// timeout, requeues the rest and returns nil. It keeps reconnecting to a broker that is
// down, and returns early only if no queue can run. A Worker runs once.
//
// Handlers see the values of ctx, but not its deadline or cancellation.
func (w *Worker) Run(ctx context.Context) error {
	if w.run == nil {
		return errors.New("only a worker from NewWorker or LoadWorker can be run; cli.Main runs its own")
	}
	return w.run(ctx)
}

func (o *opener) run(ctx context.Context, w *Worker) error {
	service, err := wiring.ServiceOf(w.client)
	if err != nil {
		return err
	}
	set := handlers.Of(w)
	if !set.Seal() {
		return errors.New("the worker has already been run: create a new one")
	}
	defer service.Retire()
	if err := set.Err(); err != nil {
		return err
	}
	service.Hooks.RegistryOf = set.Hooks.RegistryOf
	picked, err := host.Pick(service.Config(), consumedQueues(service.Config(), o.consume), service.Logger())
	if err != nil {
		return err
	}
	if len(picked) == 0 && len(service.Config().Topics) == 0 { // A publisher may run only the relay and schedules.
		return core.Setupf("no process is enabled in %s", service.Config().Path)
	}
	set.Warn(service, picked, consumeHint)
	o.warnOfMistypedQueues()
	host, err := o.newHost(service.Runner, picked, host.RunOptions{Hooks: o.hooks, Values: ctx, Listeners: set.Listeners})
	if err != nil {
		return withGoFields(service.Config(), err)
	}
	return withGoFields(service.Config(), host.Run(ctx))
}

// Ready returns nil while every queue is subscribed, and otherwise the reason. It does not
// block, so it suits a readiness probe.
func (w *Worker) Ready() error {
	service, err := wiring.ServiceOf(w.Client())
	if err != nil {
		return err
	}
	if service.Runner.Host() == nil {
		return errors.New("the worker is not running")
	}
	for _, status := range service.Runner.Host().Manager().Status() {
		if !status.Ready {
			err = errors.Join(err, fmt.Errorf("%s is not ready: %s", status.Name, status.Reason))
		}
	}
	return err
}

// warnOfMistypedQueues looks for settings that miss the consumed queue for which they are meant. Those of any other
// queue apply to publishing.
func (o *opener) warnOfMistypedQueues() {
	withoutSettings := slices.DeleteFunc(slices.Clone(o.consume), func(name string) bool {
		_, hasSettings := o.queues[name]
		return hasSettings
	})
	for name := range o.queues {
		near, isNear := nearest.Of(name, withoutSettings)
		if isNear && !slices.Contains(o.consume, name) {
			detail := fmt.Sprintf("WithQueue names %q, which this worker does not consume; did you mean %q?", name, near)
			o.logger.Warn("config.warning", "fault", detail)
		}
	}
}

// consumeHint tells the user how to add a queue to the worker.
func consumeHint(queue string) string {
	return fmt.Sprintf("pass consumer.Consume(%q) to the worker, or correct the queue in consumer.Define", queue)
}
