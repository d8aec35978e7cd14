// Package testdriver connects the public test kits to the root package, which cannot import them.
package testdriver

import (
	"context"

	"github.com/goconsumer/consumer/core"
)

// Queue is the process in which consumertest runs the steps of queues that have no settings.
const Queue = "consumertest"

// TxRecorder is a driver that also records the jobs that a client has written to the outbox, and its workflows.
type TxRecorder interface {
	RecordTx(ctx context.Context, queue string, jobs []core.Outgoing) []error
	RecordWorkflow(ctx context.Context, id, name string, inTx bool, steps []Step)
}

// Step is a step of a submitted workflow. Its job is nil if it waits for a signal.
type Step struct {
	Name, Queue string
	core.Outgoing
}

type driverKey struct{}

// NewContext returns a context in which consumer.ClientFrom publishes to driver.
func NewContext(ctx context.Context, driver core.Driver) context.Context {
	return context.WithValue(ctx, driverKey{}, driver)
}

// FromContext returns the driver of NewContext, or nil.
func FromContext(ctx context.Context) core.Driver {
	driver, _ := ctx.Value(driverKey{}).(core.Driver)
	return driver
}
