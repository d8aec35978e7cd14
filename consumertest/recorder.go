// Package consumertest helps to unit-test code that publishes jobs.
//
//	client, recorder := consumertest.NewClient(t)
//	checkout(ctx, client)
//	orders := consumertest.Payloads(recorder, CloseOrder)
//
// For a handler that uses consumer.ClientFrom, pass it client.Context(ctx).
package consumertest

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
)

// Recorder holds the jobs that a client has published. It is safe for concurrent use.
type Recorder struct {
	t testing.TB

	mu   sync.Mutex
	jobs []Published
	err  error
}

// Published is a recorded job, decoded from the bytes that a broker would have received.
type Published struct {
	*consumer.Job
	Queue string
	Delay time.Duration
}

// NewClient returns a client that records jobs instead of sending them, and closes it when
// the test ends. The client checks options as any other does, so pass the
// consumer.WithQueue options that production uses.
func NewClient(t testing.TB, options ...consumer.Option) (*consumer.Client, *Recorder) {
	r := &Recorder{t: t}
	client := consumer.NewClient(driver{r}, options...)
	t.Cleanup(client.Close)
	return client, r
}

// Jobs returns the recorded jobs in the order in which they were published.
func (r *Recorder) Jobs() []Published {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.jobs)
}

// FailWith makes publishing fail with err, as if the broker were down. nil ends that.
func (r *Recorder) FailWith(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
}

// Payloads returns the payloads of the recorded jobs of one definition. A payload that does
// not decode fails the test.
func Payloads[P any](r *Recorder, definition consumer.Definition[P]) []P {
	r.t.Helper()
	var payloads []P
	for _, job := range r.Jobs() {
		if job.Queue != definition.Queue() || job.Type != definition.Type() {
			continue
		}
		var payload P
		if err := json.Unmarshal(job.Payload, &payload); err != nil {
			r.t.Errorf("decode payload of job %s: %v", job.ID, err)
		}
		payloads = append(payloads, payload)
	}
	return payloads
}

type driver struct{ recorder *Recorder }

func (driver) Capabilities() core.Capabilities {
	return core.Capabilities{OrderKey: core.SupportNative}
}

func (driver) OpenSource(context.Context, core.Binding, core.Notices) (core.Source, error) {
	return nil, core.Setupf("a recorder delivers no jobs")
}

func (d driver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	return port{d, b.Queue}, nil
}

func (driver) Close(context.Context) error { return nil }

type port struct {
	driver
	queue string
}

func (p port) Publish(ctx context.Context, messages []core.Message) []error {
	r := p.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	var batch []Published
	for _, message := range messages {
		job, err := core.DecodeAny(message.Body)
		if err = cmp.Or(r.err, ctx.Err(), err); err != nil {
			return slices.Repeat([]error{err}, len(messages))
		}
		batch = append(batch, Published{job, p.queue, message.Delay})
	}
	r.jobs = append(r.jobs, batch...)
	return nil
}
