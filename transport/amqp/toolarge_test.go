package amqp

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testrabbit"
)

// sized returns messages of these sizes. The first byte of each is its index.
func sized(sizes ...int) []core.Message {
	msgs := make([]core.Message, len(sizes))
	for i, size := range sizes {
		msgs[i].Body = make([]byte, size)
		msgs[i].Body[0] = byte(i)
	}
	return msgs
}

// stored returns the indexes of the queue's messages, in order.
func (w *fixture) stored(n int) (indexes []int) {
	eventually(w, "all are in the queue", func() bool { return w.ready(queue) >= n })
	for _, d := range w.drain(queue) {
		indexes = append(indexes, int(d.Body[0]))
	}
	return indexes
}

func TestOversizedMessagesDoNotLoseOrDuplicateOthers(t *testing.T) {
	t.Parallel()
	for _, kind := range []QueueType{QueueQuorum, QueueClassic} { // RabbitMQ 3 takes 128 MiB
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, testrabbit.V4, Options{QueueType: kind, ConfirmTimeout: time.Minute}) // a busy machine takes long for 17 MiB
			p := w.port()
			errs := p.Publish(t.Context(), sized(1<<20, 10, 17<<20, 20, 2<<20, 18<<20, 30))
			for i, err := range errs {
				if want := i == 2 || i == 5; errors.Is(err, core.ErrTooLarge) != want || (err != nil) != want {
					t.Errorf("message %d: %v", i, err)
				}
			}
			if got := w.stored(5); !slices.Equal(got, []int{0, 1, 3, 4, 6}) {
				t.Errorf("stored are %v", got)
			}
		})
	}
}
