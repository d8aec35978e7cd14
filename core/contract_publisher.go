package core

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
	"github.com/goconsumer/consumer/internal/engineapi/publisherr"
)

// Publisher publishes jobs to one queue, on any transport. It is safe for
// concurrent use.
type Publisher struct {
	port      PublishPort
	event     Event // template for eventkind.Published
	format    Format
	listeners []Listener
	publish   PublishFunc // the method send, wrapped in the interceptors
}

// PublisherConfig configures a Publisher. Every field is optional.
type PublisherConfig struct {
	// Format is the wire format, which must match the consumer's. The default is FormatJob.
	Format Format
	// Extensions wrap each publish in their Publish. The first is outermost.
	Extensions []Extension
	// Listeners get an event for the jobs that are stored, with Process, Transport and Queue as its labels.
	Listeners                 []Listener
	Process, Transport, Queue string
}

// NewPublisher returns a publisher that sends through port.
func NewPublisher(port PublishPort, cfg PublisherConfig) *Publisher {
	p := &Publisher{
		port: port, format: cfg.Format, listeners: cfg.Listeners,
		event: Event{Kind: eventkind.Published, Process: cfg.Process, Transport: cfg.Transport, Queue: cfg.Queue},
	}
	p.publish = p.send
	for _, x := range slices.Backward(cfg.Extensions) {
		if x.Publish != nil {
			p.publish = x.Publish(p.publish)
		}
	}
	return p
}

// Outgoing is one job to publish.
type Outgoing struct {
	Job   *Job
	Delay time.Duration // 0 or less = now
	// Records becomes Message.Records. Tracking sets it.
	Records any
}

// Publish sends a job and waits for the broker's confirmation. The job needs a Type and a payload
// that is a JSON object or array. An invalid job is not modified.
//
// Publish sets a missing ID in job, where the caller can read it. If Attempt is 0, as in a struct
// literal, it also applies defaults to V, Attempt and CreatedAt.
//
// The job may have been stored despite an error only if that wraps publisherr.ErrUnconfirmed.
func (p *Publisher) Publish(ctx context.Context, job *Job) error {
	return p.PublishAfter(ctx, job, 0)
}

// PublishAfter is Publish for a job that is due after delay. The stored envelope
// gets meta.dueAt.
func (p *Publisher) PublishAfter(ctx context.Context, job *Job, delay time.Duration) error {
	if errs := p.PublishBatch(ctx, []Outgoing{{Job: job, Delay: delay}}); errs != nil {
		return errs[0]
	}
	return nil
}

// PublishBatch is Publish for several jobs. It returns nil if all were confirmed, otherwise one
// error per job, nil for the confirmed ones. If any job is invalid, nothing is sent and the valid
// jobs get ErrNotSent.
func (p *Publisher) PublishBatch(ctx context.Context, jobs []Outgoing) []error {
	if len(jobs) == 0 { // interceptors rely on at least one job
		return nil
	}
	if errs := checkAll(jobs); errs != nil {
		return errs
	}
	for _, out := range jobs {
		out.Job.fill()
	}
	return p.publish(ctx, jobs)
}

// send encodes jobs and passes them to the port.
func (p *Publisher) send(ctx context.Context, jobs []Outgoing) []error {
	if len(jobs) == 0 { // an interceptor filtered out every job
		return nil
	}
	msgs := slicex.Map(jobs, p.message)
	errs := p.port.Publish(ctx, msgs)
	for i, err := range errs {
		if err != nil && !isNotStored(err) {
			errs[i] = fmt.Errorf("%w: %w", publisherr.ErrUnconfirmed, err)
		}
	}
	p.notify(msgs, errs)
	return errs
}

func checkAll(jobs []Outgoing) []error {
	var errs []error
	for i, out := range jobs {
		err := out.Job.check()
		if err == nil {
			continue
		}
		if errs == nil {
			errs = slices.Repeat([]error{ErrNotSent}, len(jobs))
		}
		errs[i] = fmt.Errorf("publish: %w", err)
	}
	return errs
}

// fill applies defaults. Decode and NewJob never leave Attempt at 0, so 0 identifies a struct
// literal, whose other zero fields are also unset.
func (j *Job) fill() {
	if j.ID == "" {
		j.ID = jobid.New()
	}
	if j.Attempt > 0 {
		return
	}
	j.Attempt = 1
	if j.V == 0 {
		j.V = 1
	}
	if j.CreatedAt == 0 {
		j.SetCreated(time.Now())
	}
}

func (p *Publisher) message(out Outgoing) Message {
	j := out.Job.As(p.format)
	if out.Delay > 0 {
		j = j.dueAfter(out.Delay)
	}
	priority, _ := j.Meta.Priority() // normal when unset
	return Message{
		Body:     j.Append(nil),
		Records:  out.Records,
		ID:       j.ID,
		Type:     j.Type,
		Key:      j.OrderingKey(),
		Priority: priority,
		Delay:    max(out.Delay, 0),
	}
}

func (p *Publisher) notify(msgs []Message, errs []error) {
	stored := len(msgs)
	for _, err := range errs {
		if err != nil {
			stored--
		}
	}
	if stored == 0 {
		return
	}
	event := p.event
	event.Time = time.Now()
	event.N = stored
	for _, listen := range p.listeners {
		callListener(listen, &event)
	}
}

// callListener ignores a listener's panic, so that it cannot fail the publish.
func callListener(listen Listener, e *Event) {
	defer func() { _ = recover() }()
	listen(e)
}

// Close closes the underlying port.
func (p *Publisher) Close(ctx context.Context) error { return p.port.Close(ctx) }
