package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/goconsumer/consumer/core"
)

// The last token of a queue's subjects, and the names of their durable consumers.
const (
	ready   = "ready"
	delayed = "delayed"
	dead    = "dead"
)

const (
	dueHeader      = "Job-Due" // RFC 3339
	requestTimeout = 5 * time.Second
)

// queue is the stream of one binding. It implements core.PublishPort.
type queue struct {
	js     jetstream.JetStream
	stream jetstream.Stream
	// prefix starts each subject of the stream.
	prefix  string
	options Options
}

// openQueue creates the stream if it is missing.
func (d *Driver) openQueue(ctx context.Context, b core.Binding) (*queue, error) {
	options, err := core.OptionsOf(b, defaultOptions())
	if err != nil {
		return nil, err
	}
	js, err := d.connect()
	if err != nil {
		return nil, err
	}
	prefix := "consumer." + b.Queue + "."
	stream, err := js.Stream(ctx, b.Queue)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		stream, err = js.CreateStream(ctx, jetstream.StreamConfig{
			Name: b.Queue, Subjects: []string{prefix + "*"}, Replicas: options.Replicas,
			Retention: jetstream.WorkQueuePolicy, Discard: jetstream.DiscardNew,
		})
	}
	if err != nil {
		return nil, fmt.Errorf("open stream %q: %w", b.Queue, err)
	}
	return &queue{js: js, stream: stream, prefix: prefix, options: options}, nil
}

// Publish waits for the server's confirmation of each message.
func (q *queue) Publish(ctx context.Context, msgs []core.Message) []error {
	errs := make([]error, len(msgs))
	var err error
	for i, m := range msgs {
		if err != nil {
			errs[i] = core.ErrNotSent
			continue
		}
		_, err = q.js.PublishMsg(ctx, q.message(m.Body, m.Delay))
		errs[i] = err
	}
	if err == nil {
		return nil
	}
	return errs
}

// Close has nothing to do, because the connection belongs to the driver.
func (q *queue) Close(context.Context) error { return nil }

func (q *queue) message(body []byte, delay time.Duration) *natsgo.Msg {
	m := &natsgo.Msg{Subject: q.prefix + ready, Data: body, Header: natsgo.Header{}}
	if delay > 0 {
		m.Subject = q.prefix + delayed
		m.Header.Set(dueHeader, time.Now().Add(delay).Format(time.RFC3339Nano))
	}
	return m
}

// replace stores next and only then acknowledges old, so that a crash loses nothing.
// The message id lets the server drop a second copy if the step is repeated.
func (q *queue) replace(old jetstream.Msg, next *natsgo.Msg) error {
	meta, err := old.Metadata()
	if err != nil {
		return err
	}
	id := fmt.Sprint("replaces-", meta.Sequence.Stream)
	if _, err := q.js.PublishMsg(context.Background(), next, jetstream.WithMsgID(id)); err != nil {
		return err
	}
	return q.reply(old, "+ACK")
}

// reply sends an acknowledgement and waits until the server has processed it.
func (q *queue) reply(m jetstream.Msg, kind string) error {
	_, err := q.js.Conn().Request(m.Reply(), []byte(kind), requestTimeout)
	return err
}

// state returns the number of ready, delayed and dead messages, and the last sequence.
func (q *queue) state(ctx context.Context) (counts map[string]int64, last uint64, err error) {
	info, err := q.stream.Info(ctx, jetstream.WithSubjectFilter(q.prefix+"*"))
	if err != nil {
		return nil, 0, err
	}
	counts = map[string]int64{}
	for subject, n := range info.State.Subjects {
		counts[subject[len(q.prefix):]] = int64(n)
	}
	return counts, info.State.LastSeq, nil
}

// consumer returns the durable consumer of a subject, which all workers share.
func (q *queue) consumer(ctx context.Context, name string) (jetstream.Consumer, error) {
	return q.stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: name, FilterSubject: q.prefix + name, AckWait: q.options.AckWait, MaxAckPending: -1,
	})
}

// promote moves a delayed job to ready, or has the server redeliver it when it is due.
// After an error the server redelivers it once AckWait has passed.
func (q *queue) promote(m jetstream.Msg) error {
	if wait := time.Until(dueOf(m)); wait > 0 {
		return m.NakWithDelay(wait)
	}
	return q.replace(m, q.message(m.Data(), 0))
}

func dueOf(m jetstream.Msg) time.Time {
	// A job without the header is due now.
	due, _ := time.Parse(time.RFC3339Nano, m.Headers().Get(dueHeader))
	return due
}
