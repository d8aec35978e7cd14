package consumertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/wiring"
)

// RunMessage is [Run] for another program's message, which the format and mapping of a process turn into a job.
func RunMessage(t testing.TB, register func(*consumer.Worker), process string, message consumer.Origin, options ...consumer.Option) *Result {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	worker, recorder := newWorker(t, process, options)
	result := &Result{Published: recorder}
	events := newCollector(worker, 1, stop)
	// The job's id is known only once it is decoded, and no other job runs.
	events.keyOf = func(string, *core.Job) string { return "" }
	events.results[""] = result
	register(worker)
	skipBulkWaits(worker, 1)
	err := deliver(ctx, worker, process, &message)
	if err != nil {
		t.Fatalf("consumertest: %v", err)
	}
	runToEnd(ctx, t, worker, events)
	return result
}

// deliver stores a message in an envelope that the worker decodes. No publish middleware sees it.
func deliver(ctx context.Context, worker *consumer.Worker, name string, message *consumer.Origin) error {
	service, err := wiring.ServiceOf(worker.Client())
	if err != nil {
		return err
	}
	process, err := service.Process(name)
	if err != nil {
		return err
	}
	if process.Decoder == nil {
		return fmt.Errorf("process %s has no format or mapping: use Run for its jobs", name)
	}
	port, err := service.Publishers.Port(ctx, name)
	if err != nil {
		return err
	}
	message.Route = cmp.Or(message.Route, process.Queue)
	body := core.Undecoded(message, jobid.New()).Append(nil)
	return errors.Join(port.Publish(context.WithValue(ctx, underTest{}, core.Checkpoint{}), []core.Message{{Body: body}})...)
}
