package testkafka

import (
	"cmp"
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Shared is what a share group has finished of a topic, by partition.
type Shared map[int32]SharedPart

// SharedPart is what it has finished of one partition: all below Start, and spans of
// offsets from there on, their ends included.
type SharedPart struct {
	Start int64
	Above [][2]int64
}

// Has says whether the group has finished a record.
func (s Shared) Has(r *kgo.Record) bool {
	p := s[r.Partition]
	for _, span := range p.Above {
		if span[0] <= r.Offset && r.Offset <= span[1] {
			return true
		}
	}
	return r.Offset < p.Start
}

// Shared is what a share group's coordinator has stored of a topic.
func (a *Access) Shared(t testing.TB, group, topic string) Shared {
	t.Helper()
	var shared Shared
	a.do(t, "read the state of share group "+group, func(ctx context.Context, client *kgo.Client) (err error) {
		for {
			if shared, err = sharedOf(ctx, client, group, topic); !kerr.IsRetriable(err) {
				return err
			}
			if err := pause(ctx); err != nil {
				return err
			}
		}
	})
	return shared
}

func sharedOf(ctx context.Context, client *kgo.Client, group, topic string) (Shared, error) {
	described, err := kadm.NewClient(client).Metadata(ctx, topic)
	if err := cmp.Or(err, described.Topics[topic].Err); err != nil {
		return nil, err
	}
	shared := Shared{}
	for _, p := range described.Topics[topic].Partitions {
		part := kmsg.NewReadShareGroupStateRequestTopicPartition()
		part.Partition, part.LeaderEpoch = p.Partition, p.LeaderEpoch
		asked := kmsg.NewReadShareGroupStateRequestTopic()
		asked.TopicID, asked.Partitions = described.Topics[topic].ID, append(asked.Partitions, part)
		req := kmsg.NewPtrReadShareGroupStateRequest()
		req.GroupID, req.Topics = group, append(req.Topics, asked)
		told, err := askCoordinator(ctx, client, described.Brokers, req)
		if errors.Is(err, kerr.InvalidRequest) { // the group has not begun
			continue
		}
		if err != nil {
			return nil, err
		}
		finished := SharedPart{Start: told.StartOffset}
		for _, batch := range told.StateBatches {
			if batch.DeliveryState != 0 { // 2: accepted, 4: archived
				finished.Above = append(finished.Above, [2]int64{batch.FirstOffset, batch.LastOffset})
			}
		}
		shared[p.Partition] = finished
	}
	return shared, nil
}

// askCoordinator asks one broker after the other for one partition: the client does not
// look for those who coordinate the state of share groups.
func askCoordinator(ctx context.Context, client *kgo.Client, brokers kadm.BrokerDetails, req *kmsg.ReadShareGroupStateRequest) (told kmsg.ReadShareGroupStateResponseTopicPartition, err error) {
	for _, b := range brokers {
		var answer kmsg.Response
		if answer, err = client.Broker(int(b.NodeID)).Request(ctx, req); err != nil {
			continue
		}
		told = answer.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(told.ErrorCode); !errors.Is(err, kerr.NotCoordinator) {
			return told, err
		}
	}
	return told, err
}
