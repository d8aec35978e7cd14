package kafka

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/topics"
)

// TestAPartitionThatIsAddedIsReadFromItsBeginning: soon, and also where a new group begins at
// the end.
func TestAPartitionThatIsAddedIsReadFromItsBeginning(t *testing.T) {
	t.Parallel()
	for _, start := range []Start{StartEarliest, StartLatest} {
		t.Run(string(start), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, 1, Options{Start: start})
			s, _, _ := w.open()
			if _, err := w.admin.CreatePartitions(t.Context(), 1, w.topic); err != nil {
				t.Fatal(err)
			}
			w.pushAnew(1, job("new"))
			w.done(s, w.receive(s, 1)...)
		})
	}
}

// TestACommitThatCannotBeToldIsNotNone: the group would begin at the end, and skip jobs.
func TestACommitThatCannotBeToldIsNotNone(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t, kfake.SeedTopics(1, "orders"))
	server.ControlKey(int16(kmsg.OffsetFetch), func(asked kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		resp := asked.ResponseKind().(*kmsg.OffsetFetchResponse)
		for _, g := range asked.(*kmsg.OffsetFetchRequest).Groups {
			partition := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			partition.Offset, partition.ErrorCode = -1, kerr.UnstableOffsetCommit.Code
			topic := kmsg.NewOffsetFetchResponseGroupTopic()
			topic.Topic, topic.Partitions = "orders", append(topic.Partitions, partition)
			group := kmsg.NewOffsetFetchResponseGroup()
			group.Group, group.Topics = g.Group, append(group.Topics, topic)
			resp.Groups = append(resp.Groups, group)
		}
		return resp, nil, true
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(server.ListenAddrs()...), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	begun, err := topology{Set: topics.Set{Topic: "orders", Group: "g"}}.hasBegun(t.Context(), kadm.NewClient(client))
	if !errors.Is(err, kerr.UnstableOffsetCommit) {
		t.Errorf("begun %v, error %v: want that it cannot be told", begun, err)
	}
}
