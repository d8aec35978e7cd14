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

// ShareState holds the finished offsets of a share group in one topic, by partition.
type ShareState map[int32]SharePartition

// SharePartition is a start offset and the inclusive ranges that are finished above it.
type SharePartition struct {
	Start int64
	Above [][2]int64
}

// Has reports whether a record is acknowledged or archived.
func (s ShareState) Has(r *kgo.Record) bool {
	p := s[r.Partition]
	for _, span := range p.Above {
		if span[0] <= r.Offset && r.Offset <= span[1] {
			return true
		}
	}
	return r.Offset < p.Start
}

// ShareState reads a group's state from the share coordinator.
func (a *Access) ShareState(t testing.TB, group, topic string) ShareState {
	t.Helper()
	var shared ShareState
	a.do(t, "read the state of share group "+group, func(ctx context.Context, client *kgo.Client) (err error) {
		for {
			shared, err = readShareState(ctx, client, group, topic)
			if !kerr.IsRetriable(err) {
				return err
			}
			if err := pause(ctx); err != nil {
				return err
			}
		}
	})
	return shared
}

func readShareState(ctx context.Context, client *kgo.Client, group, topic string) (ShareState, error) {
	described, err := kadm.NewClient(client).Metadata(ctx, topic)
	if err := cmp.Or(err, described.Topics[topic].Err); err != nil {
		return nil, err
	}
	shared := ShareState{}
	for _, p := range described.Topics[topic].Partitions {
		part := kmsg.NewReadShareGroupStateRequestTopicPartition()
		part.Partition = p.Partition
		part.LeaderEpoch = p.LeaderEpoch
		reqTopic := kmsg.NewReadShareGroupStateRequestTopic()
		reqTopic.TopicID = described.Topics[topic].ID
		reqTopic.Partitions = append(reqTopic.Partitions, part)
		req := kmsg.NewPtrReadShareGroupStateRequest()
		req.GroupID = group
		req.Topics = append(req.Topics, reqTopic)
		state, err := askCoordinator(ctx, client, described.Brokers, req)
		if errors.Is(err, kerr.InvalidRequest) { // the partition is not initialized
			continue
		}
		if err != nil {
			return nil, err
		}
		finished := SharePartition{Start: state.StartOffset}
		for _, batch := range state.StateBatches {
			if batch.DeliveryState != 0 { // 2: accepted, 4: archived
				finished.Above = append(finished.Above, [2]int64{batch.FirstOffset, batch.LastOffset})
			}
		}
		shared[p.Partition] = finished
	}
	return shared, nil
}

// askCoordinator tries each broker in turn, because the client does not look up share
// coordinators.
func askCoordinator(ctx context.Context, client *kgo.Client, brokers kadm.BrokerDetails, req *kmsg.ReadShareGroupStateRequest) (state kmsg.ReadShareGroupStateResponseTopicPartition, err error) {
	for _, b := range brokers {
		var resp kmsg.Response
		resp, err = client.Broker(int(b.NodeID)).Request(ctx, req)
		if err != nil {
			continue
		}
		state = resp.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
		err = kerr.ErrorForCode(state.ErrorCode)
		if !errors.Is(err, kerr.NotCoordinator) {
			return state, err
		}
	}
	return state, err
}
