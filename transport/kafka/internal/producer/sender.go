package producer

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/overdue"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Sender produces records. The client checks a record's size before compression, the
// broker rejects whole batches, and the limit may have changed since it was read. So a
// record that fails as too large is sent again, alone and compressed, and only that result
// counts.
type Sender struct {
	config   *cluster.Config
	binding  core.Binding
	maxBytes map[string]int32
	timeout  time.Duration
	closed   context.Context
	cancel   context.CancelFunc

	gate overdue.Gate

	largeSlot chan struct{} // semaphore for one large record at a time
	large     *kgo.Client   // guarded by largeSlot; opened on first use

	mu     sync.Mutex
	client *kgo.Client // nil until the first record, unless one was lent
	isLent bool
	// deniedAt is when a broker refused client its producer id, which a client never asks for again.
	deniedAt time.Time
}

const (
	// largeLevel is a zstd level that compresses better than producers do by default.
	largeLevel = 3
	// denialLifetime is the least time between two clients that are refused a producer id.
	denialLifetime = time.Second
)

// NewSender returns a sender that opens a client at its first record, unless lent is set. That client must have
// Options, and the caller closes it.
func NewSender(config *cluster.Config, b core.Binding, lent *kgo.Client, maxBytes map[string]int32, timeout time.Duration) *Sender {
	s := &Sender{config: config, binding: b, maxBytes: maxBytes, timeout: timeout, client: lent, isLent: lent != nil, largeSlot: make(chan struct{}, 1)}
	s.gate.Allowance = maxAbandonedBytes
	s.closed, s.cancel = context.WithCancel(context.Background())
	return s
}

// currentClient replaces a client that was denied, so that a permission applies once it is granted.
func (s *Sender) currentClient() (*kgo.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isDenied := !s.deniedAt.IsZero() && time.Since(s.deniedAt) >= denialLifetime
	switch {
	case s.client != nil && !isDenied:
		return s.client, nil
	case s.closed.Err() != nil:
		return nil, kgo.ErrClientClosed
	}
	next, err := s.config.Client(s.binding, "publisher", append(Options(s.maxBytes, s.timeout), Compression())...)
	if err != nil {
		return nil, err
	}
	if denied := s.client; denied != nil && !s.isLent {
		go func() {
			_ = denied.Flush(s.closed) // Its records fail with their own error.
			denied.Close()
		}()
	}
	s.client = next
	s.isLent = false
	s.deniedAt = time.Time{}
	return next, nil
}

func (s *Sender) noteDenial(client *kgo.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == client && s.deniedAt.IsZero() {
		s.deniedAt = time.Now()
	}
}

// Send produces r and calls done with the result, translated by Error. Later records may overtake a large one.
func (s *Sender) Send(ctx context.Context, r *kgo.Record, done func(error)) {
	s.produce(ctx, r, func(err error) {
		if isTooLarge(err) {
			s.produceLarge(ctx, r, func(err error) { done(Error(r, err)) })
			return
		}
		done(Error(r, err))
	})
}

// produce makes one attempt, and calls done with the client's error.
func (s *Sender) produce(ctx context.Context, r *kgo.Record, done func(error)) {
	client, err := s.currentClient()
	if err != nil {
		go done(err) // The caller may hold a lock that done takes.
		return
	}
	client.Produce(ctx, r, func(r *kgo.Record, err error) {
		purgeRecreated(client, r.Topic, err)
		s.config.NoteError(err)
		if isDeniedID(err) {
			s.noteDenial(client)
		}
		if errors.Is(err, context.Canceled) && ctx.Err() == nil { // The sender of an earlier record has given up on the broker.
			err = kgo.ErrRecordTimeout
		}
		done(err)
	})
}

// produceLarge is produce for a record that goes alone and compressed. It does not block.
func (s *Sender) produceLarge(ctx context.Context, r *kgo.Record, done func(error)) {
	go func() { done(s.sendLarge(ctx, r)) }()
}

func (s *Sender) sendLarge(ctx context.Context, r *kgo.Record) (err error) {
	select {
	case s.largeSlot <- struct{}{}:
	case <-s.closed.Done():
		return kgo.ErrClientClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.largeSlot }()
	if s.closed.Err() != nil {
		return kgo.ErrClientClosed
	}
	if s.large == nil {
		s.large, err = s.config.Client(s.binding, "large", append(Options(nil, s.timeout),
			kgo.BrokerMaxWriteBytes(MaxBatchBytes), kgo.ProducerBatchMaxBytes(MaxBatchBytes),
			kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(largeLevel)),
		)...)
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closed, cancel)()
	err = s.large.ProduceSync(ctx, again(r)).FirstErr()
	purgeRecreated(s.large, r.Topic, err)
	if isDeniedID(err) {
		s.large.Close()
		s.large = nil
	}
	return err
}

// again returns a record for another attempt. The client has stored the context of the last one in r.
func again(r *kgo.Record) *kgo.Record {
	return &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
}

// Flush waits for the results of the records that the client has.
func (s *Sender) Flush(ctx context.Context) error {
	s.mu.Lock()
	client := s.client
	s.mu.Unlock()
	if client == nil {
		return nil
	}
	return client.Flush(ctx)
}

// Close cancels the records that are not sent yet, except those of a lent client.
func (s *Sender) Close() {
	s.cancel()
	s.mu.Lock()
	client, isLent := s.client, s.isLent
	s.mu.Unlock()
	if client != nil && !isLent {
		client.Close()
	}
	s.largeSlot <- struct{}{}
	defer func() { <-s.largeSlot }()
	if s.large != nil {
		s.large.Close()
	}
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// isDeniedID recognises the answer to a user who may write to no topic at all.
func isDeniedID(err error) bool { return errors.Is(err, kerr.ClusterAuthorizationFailed) }
