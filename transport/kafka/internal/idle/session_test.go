package idle

import (
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// TestBrokerAlwaysHasTheWantedPositions applies the requests to a model of a broker, which tells
// topics apart by id and sometimes has no room for a session.
func TestBrokerAlwaysHasTheWantedPositions(t *testing.T) {
	t.Parallel()
	type partition struct {
		id     [16]byte
		number int32
	}
	random := rand.New(rand.NewPCG(1, 2))
	var s session
	want, held := map[key]*wanted{}, map[partition]int64{}
	for step := range 5000 {
		changes := random.IntN(3)
		for range changes {
			topic := byte('a' + random.IntN(3))
			at := cluster.Position{Topic: string(topic), TopicID: [16]byte{topic, byte(random.IntN(2))}, Partition: random.Int32N(2), Offset: random.Int64N(2)}
			want[keyOf(at)] = &wanted{Position: at}
			if random.IntN(3) == 0 {
				delete(want, keyOf(at))
			}
		}
		req := s.request(want, changes > 0)
		if req.SessionEpoch == 0 {
			clear(held)
		}
		for _, topic := range req.Topics {
			for _, p := range topic.Partitions {
				held[partition{topic.TopicID, p.Partition}] = p.FetchOffset
			}
		}
		for _, topic := range req.ForgottenTopics {
			delete(held, partition{topic.TopicID, topic.Partitions[0]})
		}
		expected := map[partition]int64{}
		for _, entry := range want {
			expected[partition{entry.TopicID, entry.Partition}] = entry.Offset
			if got := s.positionOf(kmsg.FetchResponseTopic{TopicID: entry.TopicID}, entry.Partition); got != entry.Position {
				t.Fatalf("step %d: a response for %v is taken for %v", step, entry.Position, got)
			}
		}
		if !maps.Equal(held, expected) {
			t.Fatalf("step %d: the broker has %v, want %v", step, held, expected)
		}
		id := int32(7)
		if req.SessionEpoch == 0 && random.IntN(2) == 0 {
			id = 0
			clear(held)
		}
		s.advance(id)
	}
}

func TestEpochWrapsToOne(t *testing.T) {
	t.Parallel()
	s := session{epoch: math.MaxInt32}
	s.advance(7)
	if s.epoch != 1 {
		t.Errorf("got epoch %d", s.epoch)
	}
}
