// Package consumertest, for applications, tests handlers and code that publishes jobs, without a broker.
//
// [Run] takes one job through its retries:
//
//	result := consumertest.Run(t, handlers, CloseOrder, Order{ID: 7})
//	receipts := consumertest.Payloads(result.Published, SendReceipt)
//
// [RunWorkflow] does the same for all steps of a workflow.
//
// [NewClient] records the jobs that other code publishes:
//
//	client, recorder := consumertest.NewClient(t)
//	checkout(ctx, client)
//	orders := consumertest.Payloads(recorder, CloseOrder)
package consumertest

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
)

// Recorder holds the jobs that a client has published, and the workflows that it has submitted. It is safe for concurrent use.
type Recorder struct {
	t        testing.TB
	runsStep func(core.Message) bool // selects the steps that run; nil: steps are recorded

	mu        sync.Mutex
	jobs      []Published
	workflows []Submitted
	err       error
	// originals maps the storedForm of a job that middleware has changed to its first payload.
	originals sync.Map
}

// Published is a recorded job, decoded from the bytes that a broker would have received.
type Published struct {
	*consumer.Job
	Queue string
	Delay time.Duration
	// InTx is true for a job of Client.WithTx. It stays recorded after a rollback.
	InTx bool
}

// Submitted is a recorded workflow.
type Submitted struct {
	ID, Name string
	// Steps has the names of all steps, each after those that come before it in a chain.
	Steps []string
	// Jobs has the job of each step by its name, as it was before the middleware of Client.Use. A signal step has none.
	Jobs map[string]Published
	// InTx is true for a workflow of Client.WithTx. It stays recorded after a rollback.
	InTx bool
}

// NewClient returns a client that records jobs instead of sending them, and closes it when
// the test ends. The client checks options as any other does, so pass [Config], or the
// consumer.WithQueue options that production uses.
func NewClient(t testing.TB, options ...consumer.Option) (*consumer.Client, *Recorder) {
	r := &Recorder{t: t}
	client := consumer.NewClient(&driver{recorder: r}, withDefaults(t, options)...)
	client.Use(r.keepOriginals)
	t.Cleanup(client.Close)
	return client, r
}

// Jobs returns the recorded jobs in the order in which they were published.
func (r *Recorder) Jobs() []Published {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.jobs)
}

// Workflows returns the recorded workflows in the order in which they were submitted. A repeat of an id adds none.
func (r *Recorder) Workflows() []Submitted {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.workflows)
}

// FailWith makes publishing fail with err, as if the broker were down. nil ends that.
// Jobs in a transaction need no broker and are not affected.
func (r *Recorder) FailWith(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
}

// Payloads returns the payloads of the recorded jobs of one definition, as they were before the
// middleware of Client.Use. A payload that does not decode fails the test.
func Payloads[P any](r *Recorder, definition consumer.Definition[P]) []P {
	r.t.Helper()
	var payloads []P
	// A typed handler decodes the payloads, so that the rules are those of a worker.
	registry := core.NewRegistry()
	err := core.Handle(registry, "*", func(_ context.Context, payload P) error {
		payloads = append(payloads, payload)
		return nil
	})
	view, viewErr := registry.View(nil)
	err = cmp.Or(err, viewErr)
	if err != nil {
		r.t.Fatal(err)
	}
	collect, _ := view.Lookup(definition.Type())
	for _, job := range r.Jobs() {
		if job.Queue != definition.Queue() || job.Type != definition.Type() {
			continue
		}
		if err := collect(r.t.Context(), r.original(*job.Job)); err != nil {
			r.t.Errorf("decode payload of job %s: %v", job.ID, err)
		}
	}
	return payloads
}

// Tx returns a transaction for Client.WithTx that needs no database.
func Tx() database.Tx {
	return database.Tx{Dialect: database.Postgres, Exec: func(ctx context.Context, _ string, _ ...any) error { return ctx.Err() }}
}

// withDefaults puts the defaults of a test before options.
func withDefaults(t testing.TB, options []consumer.Option) []consumer.Option {
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	return append([]consumer.Option{consumer.WithMemoryState(), consumer.WithLogger(logger)}, options...)
}
