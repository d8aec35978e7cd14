package combination

import (
	"context"
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport"
)

// observedDriver shows the client which messages its operations send and take.
type observedDriver struct {
	core.Driver
	client *client
}

func (d observedDriver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	port, err := d.Driver.OpenPublisher(ctx, b)
	return observedPort{port, d.client}, err
}

func (d observedDriver) Inspect(ctx context.Context, b core.Binding) (core.QueueStats, error) {
	return d.Driver.(core.Inspector).Inspect(ctx, b)
}

func (d observedDriver) ResumeKey(ctx context.Context, b core.Binding, key, jobID string) (isFirst bool, err error) {
	resumer, isKeyed := d.Driver.(brokerops.KeyResumer)
	if !isKeyed {
		return false, nil
	}
	return resumer.ResumeKey(ctx, b, key, jobID)
}

func (d observedDriver) HeldJobs(ctx context.Context, b core.Binding, visit func(transport.StoredJob)) error {
	holder, knows := d.Driver.(interface {
		HeldJobs(context.Context, core.Binding, func(transport.StoredJob)) error
	})
	if !knows {
		return errors.ErrUnsupported
	}
	return holder.HeldJobs(ctx, b, visit)
}

func (d observedDriver) Drain(ctx context.Context, b core.Binding, limit int, store func([]transport.StoredJob) error) error {
	return d.Driver.(transport.Drainer).Drain(ctx, b, limit, func(batch []transport.StoredJob) error {
		for _, stored := range batch {
			d.client.took(stored.Body)
		}
		return store(batch)
	})
}

// took notes that the current step has taken a message from its queue.
func (c *client) took(body []byte) {
	p := c.mustFind(c.t, identityOf(c.parse(body)))
	p.takings = append(p.takings, c.current())
}

func (c *client) parse(body []byte) *core.Job {
	job, err := c.service.Config().Processes[0].Parser().Parse(c.t.Context(), &core.Delivery{Body: body})
	testenv.Must(c.t, err)
	return job
}

type observedPort struct {
	core.PublishPort
	client *client
}

func (p observedPort) Publish(ctx context.Context, msgs []core.Message) []error {
	return p.observe(msgs, p.PublishPort.Publish(ctx, msgs))
}

func (p observedPort) PublishRevived(ctx context.Context, msgs []core.Message) []error {
	if reviver, ok := p.PublishPort.(deadops.Reviver); ok {
		return p.observe(msgs, reviver.PublishRevived(ctx, msgs))
	}
	return p.Publish(ctx, msgs)
}

func (p observedPort) observe(msgs []core.Message, errs []error) []error {
	for i, msg := range msgs {
		job := p.client.parse(msg.Body)
		var answer error
		if errs != nil {
			answer = errs[i]
		}
		if job.Type != noticeType {
			p.client.sent(job, answer)
		} else if answer == nil {
			p.client.notices.confirmed.Store(job.ID, true)
		}
	}
	return errs
}
