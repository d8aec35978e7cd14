package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/stack"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/unique"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// Request is one job of a batch.
type Request struct {
	Type    string
	Payload any
	Options []PublishOption
}

// Publish stores a job, waits for the broker to confirm it and returns its id. The payload
// must encode to a JSON object or array; json.RawMessage and []byte are stored as they are.
// A payload is [ErrInvalid] if a value in it cannot arrive, such as that of an unexported field.
//
// After an error the job was not stored, unless that is [ErrUnconfirmed]. The id is returned in that
// case too: pass it to [ID] when you retry, so that the duplicate can be recognised.
//
// It is needed if the job type is known only at run time. Otherwise use [Definition.Publish], which checks the payload's type.
func (c *Client) Publish(ctx context.Context, queue, jobType string, payload any, options ...PublishOption) (id string, err error) {
	id, err = onService(withoutTx(c), func(service *wiring.Service) (string, error) {
		var ids [1]string
		err := publish(ctx, c, service, queue, []Request{{jobType, payload, options}}, ids[:])
		batch, isBatch := errors.AsType[*BatchError](err)
		if isBatch {
			err = batch.Errors[0]
		}
		return ids[0], withGoFields(service.Config(), err)
	})
	if err != nil {
		err = fmt.Errorf("publish %s to %s: %w", jobType, queue, err)
	}
	return id, err
}

// PublishBatch is [Client.Publish] for many jobs in one round trip. It returns one id per
// request. If a request is invalid, nothing is sent. A batch is not a transaction: a
// [*BatchError] says which jobs were confirmed.
func (c *Client) PublishBatch(ctx context.Context, queue string, requests []Request) (ids []string, err error) {
	ids = make([]string, len(requests))
	err = useService(withoutTx(c), func(service *wiring.Service) error { return publish(ctx, c, service, queue, requests, ids) })
	return ids, err
}

// publish writes the id of each request into ids.
func publish(ctx context.Context, c *Client, service *wiring.Service, queue string, requests []Request, ids []string) error {
	stack.Grow() // A web server publishes on a new goroutine.
	jobs, err := prepare(service.Publishers, queue, requests)
	if err != nil {
		return err
	}
	var errs []error
	if c.tx != nil {
		errs = publishInTx(ctx, c, service, queue, jobs)
	} else {
		errs = service.Publishers.Publish(ctx, queue, jobs)
	}
	for i, out := range jobs {
		ids[i] = out.Job.ID
	}
	for i, err := range errs {
		if duplicate, ok := errors.AsType[*unique.DuplicateError](err); ok {
			ids[i] = duplicate.JobID
		}
	}
	if errors.Join(errs...) != nil {
		return &BatchError{errs}
	}
	return nil
}

func publishInTx(ctx context.Context, c *Client, service *wiring.Service, queue string, jobs []core.Outgoing) []error {
	return service.Publishers.CreateBatch(ctx, queue, jobs, func(ctx context.Context, jobs []core.Outgoing) []error {
		errs := service.Outbox.Publish(ctx, *c.tx, queue, jobs)
		if service.TxRecorder != nil && errs == nil {
			return service.TxRecorder.RecordTx(ctx, queue, jobs)
		}
		return errs
	})
}

// prepare builds the jobs of a batch and checks that the queue can honour their options.
func prepare(publishers *host.Publishers, queue string, requests []Request) ([]core.Outgoing, error) {
	if queue == "" {
		return nil, fmt.Errorf("%w: the queue name is empty", ErrInvalid)
	}
	process, err := publishers.Destination(queue)
	if err == nil {
		err = publishers.CheckDestination(process)
	}
	if err != nil {
		return nil, err
	}
	jobs := make([]core.Outgoing, len(requests))
	var errs []error
	for i, request := range requests {
		jobs[i], err = buildJob(request, publishers, process)
		if err != nil {
			if errs == nil {
				errs = slices.Repeat([]error{ErrNotSent}, len(requests))
			}
			errs[i] = fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if errs != nil {
		return nil, &BatchError{errs}
	}
	return jobs, nil
}

func buildJob(r Request, publishers *host.Publishers, process *config.Process) (core.Outgoing, error) {
	job, err := core.NewJob(r.Type, r.Payload)
	if err != nil || (len(r.Options) == 0 && process.Topic == nil) {
		return core.Outgoing{Job: job}, err
	}
	d := &draft{Outgoing: core.Outgoing{Job: job}, isOrdered: process.Topic != nil || process.Ordering != core.OrderingNone}
	d.hasState = publishers.Config().State != nil || (process.Topic != nil && !process.Topic.SendsCopies()) // Its subscribers have their own stores.
	d.hasIdempotencyTTL = process.IdempotencyTTL != 0
	for _, apply := range r.Options {
		if err := apply(d); err != nil {
			return d.Outgoing, err
		}
	}
	return d.Outgoing, checkDraft(d, publishers, process)
}
