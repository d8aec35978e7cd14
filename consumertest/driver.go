package consumertest

import (
	"cmp"
	"context"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/workflow"
	"github.com/goconsumer/consumer/internal/shared/testdriver"
)

// driver records published jobs. Only the jobs under test reach its broker.
type driver struct {
	recorder *Recorder
	broker   *drivertest.Memory // nil for a client
	config   *config.Config     // nil for a client
}

var _ testdriver.TxRecorder = (*driver)(nil)

func (*driver) Capabilities() core.Capabilities {
	return core.Capabilities{OrderKey: core.SupportNative}
}

func (d *driver) OpenSource(ctx context.Context, b core.Binding, notices core.Notices) (core.Source, error) {
	b.Queue = b.Process // The processes of a file may have one queue name on several brokers.
	inner, err := d.broker.Open().OpenSource(ctx, b, notices)
	if err != nil {
		return nil, err
	}
	return source{Source: inner, needsKeys: b.FairBy != "" || b.OrderBy != "" || b.RetryOrder == core.RetryStrict}, nil
}

func (d *driver) OpenPublisher(_ context.Context, b core.Binding) (core.PublishPort, error) {
	return port{driver: d, queue: b.Process}, nil
}

func (d *driver) RecordTx(ctx context.Context, queue string, jobs []core.Outgoing) []error {
	return core.NewPublisher(port{driver: d, queue: queue, inTx: true}, core.PublisherConfig{}).PublishBatch(ctx, jobs)
}

// ownWorkflow is the context key that marks the submission of the workflow under test.
type ownWorkflow struct{}

func (d *driver) RecordWorkflow(ctx context.Context, id, name string, inTx bool, steps []testdriver.Step) {
	if ctx.Value(ownWorkflow{}) != nil {
		return
	}
	submitted := Submitted{ID: id, Name: name, InTx: inTx, Jobs: map[string]Published{}}
	for _, step := range steps {
		submitted.Steps = append(submitted.Steps, step.Name)
		if step.Job != nil {
			job := *step.Job
			job.ID = "" // The step gets one when it is released.
			submitted.Jobs[step.Name] = Published{Job: &job, Queue: step.Queue, Delay: step.Delay, InTx: inTx}
		}
	}
	d.recorder.mu.Lock()
	defer d.recorder.mu.Unlock()
	d.recorder.workflows = append(d.recorder.workflows, submitted)
}

func (*driver) Close(context.Context) error { return nil }

// source redelivers retries without their delay.
type source struct {
	core.Source
	needsKeys bool
}

// Capabilities claims every ordering and fairness, so that the settings of production are accepted.
func (s source) Capabilities() core.Capabilities {
	c := s.Source.Capabilities()
	c.OrderKey = core.SupportNative
	c.OrderPartition = core.SupportNative
	c.OrderQueue = core.SupportNative
	c.Keyed = s.needsKeys
	return c
}

func (s source) Settle(batch []core.Settlement, done func(int, error)) {
	batch = slices.Clone(batch)
	for i := range batch {
		batch[i].Delay = 0
	}
	s.Source.Settle(batch, done)
}

// underTest is the context key that marks the publish of the job under test. Its value is the
// core.Checkpoint with which that job starts.
type underTest struct{}

type port struct {
	*driver
	queue string
	inTx  bool
}

func (p port) Publish(ctx context.Context, messages []core.Message) []error {
	start, isUnderTest := ctx.Value(underTest{}).(core.Checkpoint)
	if isUnderTest {
		return p.enqueue(messages[0].Body, start)
	}
	r := p.recorder
	if r.runsStep != nil && workflow.IsStepID(messages[0].ID) { // steps are published apart from other jobs
		queue := p.queue
		if p.config.Process(queue) == nil {
			queue = defaultQueue
		}
		for _, message := range messages {
			if r.runsStep(message) {
				p.broker.Push(queue, message.Body)
			}
		}
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil && !p.inTx {
		return slices.Repeat([]error{r.err}, len(messages))
	}
	var batch []Published
	for _, message := range messages {
		job, err := core.DecodeAny(message.Body)
		err = cmp.Or(ctx.Err(), err)
		if err != nil {
			return slices.Repeat([]error{err}, len(messages))
		}
		batch = append(batch, Published{job, p.queue, message.Delay, p.inTx})
	}
	r.jobs = append(r.jobs, batch...)
	return nil
}

// enqueue gives the broker a job under test.
func (p port) enqueue(body []byte, start core.Checkpoint) []error {
	if !start.IsZero() {
		job, err := core.DecodeAny(body)
		if err != nil {
			return []error{err}
		}
		body = job.WithCheckpoint(start).Append(nil)
	}
	queues := []string{p.queue}
	if topic := p.config.Topic(p.queue); topic != nil {
		queues = topic.Topic.Processes
	}
	for _, queue := range queues {
		p.broker.Push(queue, body)
	}
	return nil
}
