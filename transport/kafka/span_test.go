package kafka

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/transport/kafka/internal/cluster"
)

// looks hears of the answers about offsets. The third one of boundsOf says how far the
// topic is committed.
type looks struct {
	n     atomic.Int32
	third chan struct{}
}

func (l *looks) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == int16(kmsg.ListOffsets) && err == nil && l.n.Add(1) == 3 {
		close(l.third)
	}
}

func TestALookWaitsForTheEndOfWhatIsBeingCommitted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, Options{})
	writer := w.server.Client(t, kgo.TransactionalID(w.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	// A busy machine may need longer for a commit than a look waits.
	for range 5 {
		if err := writer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		r := &kgo.Record{Topic: w.topic, Value: []byte("{}")}
		if err := writer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		seen := &looks{third: make(chan struct{})}
		adm := kadm.NewClient(w.server.Client(t, kgo.WithHooks(seen)))
		committed := make(chan error, 1)
		go func() {
			wait(t.Context(), seen.third)
			committed <- writer.EndTransaction(t.Context(), kgo.TryCommit)
		}()
		b, err := cluster.BoundsOf(t.Context(), adm, w.topic)
		if err != nil {
			t.Fatal(err)
		}
		if err := <-committed; err != nil {
			t.Fatal(err)
		}
		if b.End[0] > r.Offset {
			return
		}
	}
	t.Error("what was being committed during a look is beyond its end")
}
