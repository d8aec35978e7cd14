package consumer

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/transport"
)

// Client publishes jobs. It connects on first use and is safe for concurrent use; create
// one and keep it.
type Client struct {
	// No field or method leads to wiring.Service; see "Weight" in DESIGN.md.
	serviceHandle
	owned bool         // false if a worker owns the service
	tx    *database.Tx // set by WithTx
	queue string       // set by In
	// commandHooks is a *host.Hooks if the command line runs the worker, whose service does not exist during setup.
	commandHooks any
}

type serviceHandle = wiring.Handle

// NewClient returns a client for all queues of a broker. An invalid option is reported by
// every call. The driver stays yours: close it after the client.
//
// It is for workers from [NewWorker], and takes their options. If the workers run from a config file,
// use [LoadClient]: a process and its queue may have different names.
func NewClient(driver core.Driver, options ...Option) *Client {
	client := borrow(newOpener(options).openDriver(driver, host.RoleClient))
	client.owned = true
	return client
}

// LoadClient returns a client for the processes of a config file. Its methods take a
// process name as their queue argument. An empty path means $CONSUMER_CONFIG or
// ./consumer.yaml. Pass all.Transports(), or only the transports that you need.
func LoadClient(path string, transports []transport.Transport, options ...Option) (*Client, error) {
	service, err := newOpener(options).openFile(path, transports, host.RoleClient)
	if err != nil {
		return nil, err
	}
	client := borrow(service, nil)
	client.owned = true
	return client, nil
}

// ClientFrom returns the client of the worker or host that runs the calling handler. It
// reaches every queue or process. Outside a handler, all its calls return an error.
func ClientFrom(ctx context.Context) *Client {
	if service := wiring.FromContext(ctx); service != nil {
		return borrow(service, nil)
	}
	if driver := testdriver.FromContext(ctx); driver != nil {
		return borrow(newOpener(nil).openDriver(driver, host.RoleClient))
	}
	return borrow(nil, errors.New("the context has no client: call ClientFrom in a handler, or use Client.Context"))
}

// borrow returns a client that leaves service open.
func borrow(service *wiring.Service, err error) *Client {
	return &Client{serviceHandle: wiring.NewHandle(func() (*wiring.Service, error) { return service, err })}
}

// Context returns a context in which [ClientFrom] finds c, for calling a handler directly.
func (c *Client) Context(ctx context.Context) context.Context {
	service, err := wiring.ServiceOf(c)
	if err != nil {
		return ctx
	}
	return service.Context(ctx)
}

// Close frees the client's connections. It does nothing for the client of a worker.
func (c *Client) Close() {
	service, err := wiring.ServiceOf(c)
	if err == nil && c.owned {
		service.Close()
	}
}

// useService runs call with a service that stays open meanwhile, also if the client's worker stops.
// It refuses a client from WithTx, because a rollback would not undo what call changes.
func useService(c *Client, call func(*wiring.Service) error) error {
	if c.tx != nil {
		return host.Errorf(ErrInvalid, "a transaction can only publish, cancel a job and submit a workflow: make this call without WithTx, after the commit")
	}
	service, err := wiring.ServiceOf(c)
	if err != nil {
		return err
	}
	return service.Use(func() error { return call(service) })
}

// withoutTx returns the client for a call that only reads, or that uses the transaction itself.
func withoutTx(c *Client) *Client {
	if c.tx == nil {
		return c
	}
	plain := *c
	plain.tx = nil
	return &plain
}

// onService is useService for a call with a result.
func onService[T any](c *Client, call func(*wiring.Service) (T, error)) (result T, err error) {
	err = useService(c, func(service *wiring.Service) (err error) {
		result, err = call(service)
		return err
	})
	return result, err
}

// waitOnService is onService for a read that may block for long.
func waitOnService[T any](ctx context.Context, c *Client, call func(context.Context, *wiring.Service) (T, error)) (result T, err error) {
	service, err := wiring.ServiceOf(c)
	if err != nil {
		return result, err
	}
	err = service.UseToWait(ctx, func(ctx context.Context) (err error) {
		result, err = call(ctx, service)
		return err
	})
	return result, err
}
