package producer

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Sender produces records. The client checks a record's size before compression, the
// broker rejects whole batches, and the limit may have changed since it was read. So a
// record that fails as too large is sent again, alone and compressed, and only that result
// counts.
type Sender struct {
	config    *cluster.Config
	client    *kgo.Client
	open      func() (*kgo.Client, error) // the client for large records
	closed    context.Context
	cancel    context.CancelFunc
	largeSlot chan struct{} // semaphore for one large record at a time
	large     *kgo.Client   // guarded by largeSlot; opened on first use
}

// largeLevel is a zstd level that compresses better than producers do by default.
const largeLevel = 3

// NewSender returns a sender that uses client, which the caller closes.
func NewSender(config *cluster.Config, b core.Binding, client *kgo.Client, timeout time.Duration) *Sender {
	s := &Sender{config: config, client: client, largeSlot: make(chan struct{}, 1)}
	s.closed, s.cancel = context.WithCancel(context.Background())
	s.open = func() (*kgo.Client, error) {
		return config.Client(b, "large", append(Options(nil, timeout),
			kgo.BrokerMaxWriteBytes(MaxBatchBytes), kgo.ProducerBatchMaxBytes(MaxBatchBytes),
			kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(largeLevel)),
		)...)
	}
	return s
}

// Send produces r and calls done with the result, translated by Error.
func (s *Sender) Send(ctx context.Context, r *kgo.Record, done func(error)) {
	s.client.Produce(ctx, r, func(r *kgo.Record, err error) {
		purgeRecreated(s.client, r.Topic, err)
		s.config.NoteError(err)
		if errors.Is(err, context.Canceled) && ctx.Err() == nil { // The sender of an earlier record has given up on the broker.
			err = kgo.ErrRecordTimeout
		}
		if isTooLarge(err) { // this callback must not block
			go func() { done(Error(r, s.sendLarge(ctx, r))) }()
			return
		}
		done(Error(r, err))
	})
}

// SendAll sends the records, and waits for their confirmations or the end of ctx. It returns one of the errors.
func (s *Sender) SendAll(ctx context.Context, records []*kgo.Record) (err error) {
	results := make(chan error, len(records))
	for _, r := range records {
		s.Send(ctx, r, func(err error) { results <- err })
	}
	for range records {
		select {
		case result := <-results:
			err = cmp.Or(err, result)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

func (s *Sender) sendLarge(ctx context.Context, r *kgo.Record) (err error) {
	select {
	case s.largeSlot <- struct{}{}:
	case <-s.closed.Done():
		return kgo.ErrClientClosed
	}
	defer func() { <-s.largeSlot }()
	if s.closed.Err() != nil {
		return kgo.ErrClientClosed
	}
	if s.large == nil {
		s.large, err = s.open()
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closed, cancel)()
	err = s.large.ProduceSync(ctx, r).FirstErr()
	purgeRecreated(s.large, r.Topic, err)
	return err
}

// Close cancels the large records that are not sent yet.
func (s *Sender) Close() {
	s.cancel()
	s.largeSlot <- struct{}{}
	defer func() { <-s.largeSlot }()
	if s.large != nil {
		s.large.Close()
	}
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}
