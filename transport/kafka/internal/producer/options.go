// Package producer produces records with confirmation from all in-sync replicas.
package producer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// Delivery timeouts of a produced record.
const (
	// SettleTimeout applies to retries and dead letters, which the engine settles again after a failure.
	SettleTimeout = 5 * time.Second
	// PublishTimeout applies to new jobs whose caller has no deadline. It is longer than a leader election.
	PublishTimeout = 15 * time.Second
)

// Options configure an idempotent producer with acks=all. A record that is not confirmed
// within timeout fails; the caller sends it again, which may duplicate it but never loses
// it.
func Options(maxBytes map[string]int32, timeout time.Duration) []kgo.Opt {
	return append(BatchOptions(maxBytes),
		kgo.BrokerMaxWriteBytes(requestBytes(maxBytes)),
		kgo.RecordDeliveryTimeout(timeout),
		kgo.AllowIdempotentProduceCancellation(),
		kgo.RecordPartitioner(Partitioner()),
		// These retries end before the timeout, so that the error names a missing topic.
		kgo.UnknownTopicRetries(int(timeout/cluster.MetadataMinAge)/2),
	)
}

// requestBytes limits a request, which has the batches of several partitions. No broker reveals that limit:
// it closes the connection, and the client would repeat the request. So requests stay below the 1,046,528 bytes
// of Azure Event Hubs, unless a topic shows that the cluster takes more than Kafka's default batch.
func requestBytes(maxBytes map[string]int32) int32 {
	const brokersBatch, smallRequest, brokersRequest = 1_048_588, 1_046_000, 100 << 20
	for _, n := range maxBytes {
		if n > brokersBatch {
			return brokersRequest
		}
	}
	return smallRequest
}

// BatchOptions are shared by plain and transactional producers.
func BatchOptions(maxBytes map[string]int32) []kgo.Opt {
	return []kgo.Opt{
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0), // records batch up while a request is in flight
		kgo.ProducerBatchMaxBytesFn(func(topic string) int32 {
			if n, known := maxBytes[topic]; known {
				return min(max(n, minBatchBytes), MaxBatchBytes)
			}
			return DefaultBatchBytes
		}),
	}
}

// The client's limits and default for the batch size.
const (
	minBatchBytes     = 512
	MaxBatchBytes     = 1 << 30
	DefaultBatchBytes = 1_000_012
)

// purgeRecreated makes the client forget a topic that was deleted and recreated, to which
// it would refuse to produce. It does not block, so produce callbacks may call it.
func purgeRecreated(client *kgo.Client, topic string, err error) {
	if errors.Is(err, kerr.UnknownTopicID) {
		go client.PurgeTopicsFromProducing(topic)
	}
}

// Error translates the result of producing r to the errors of package core.
func Error(r *kgo.Record, err error) error {
	switch {
	case err == nil:
		return nil
	case isTooLarge(err):
		return fmt.Errorf("topic %s rejects a record of %d bytes, even compressed: raise its max.message.bytes: %w", r.Topic, len(r.Key)+len(r.Value), core.ErrTooLarge)
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %s does not exist: create it, or set kafka.declare: auto and start again: %w", r.Topic, err)
	case isDeniedID(err):
		return fmt.Errorf("topic %s: the user may write to no topic: grant it WRITE on this one, and before Kafka 3.0 IDEMPOTENT_WRITE on the cluster: %w", r.Topic, err)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("topic %s: the user may not write to it: grant it WRITE: %w", r.Topic, err)
	case errors.Is(err, kerr.InvalidTopicException):
		return cluster.Wrap("produce to topic "+r.Topic, err)
	case errors.Is(err, kerr.UnsupportedCompressionType), errors.Is(err, kerr.UnsupportedForMessageFormat):
		return fmt.Errorf("topic %s rejects the record format: set kafka.compression to none or gzip: %w", r.Topic, err)
	case errors.Is(err, kgo.ErrRecordTimeout):
		return fmt.Errorf("topic %s: the broker did not confirm a record in time", r.Topic)
	case errors.Is(err, kgo.ErrClientClosed), errors.Is(err, context.Canceled):
		return core.ErrClosed
	}
	return fmt.Errorf("topic %s: %w", r.Topic, err)
}
