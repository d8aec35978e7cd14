package host

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
)

// fullQueue refuses one event for as long as it is full.
type fullQueue struct {
	core.PublishPort
	isFull bool
	sent   []string
}

func (q *fullQueue) Publish(_ context.Context, messages []core.Message) []error {
	errs := make([]error, len(messages))
	for i, m := range messages {
		q.sent = append(q.sent, m.ID)
		if q.isFull && m.ID == "refused" {
			errs[i] = brokerops.ErrPartlyDelivered
		}
	}
	if errors.Join(errs...) == nil {
		return nil
	}
	return errs
}

func TestResendsOfARefusedEventAreSpacedAndHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := &fullQueue{isFull: true}
		port := &pacedPort{PublishPort: queue}
		batch := []core.Message{{ID: "other"}, {ID: "refused"}}
		for range 100 {
			if errs := port.Publish(t.Context(), batch); errs[0] != nil || !isPartlyDelivered(errs[1]) {
				t.Fatal(errs)
			}
			time.Sleep(time.Second)
		}
		// It is sent after 0, 10, 30 and 70 s.
		if others := slices.DeleteFunc(slices.Clone(queue.sent), func(id string) bool { return id == "refused" }); len(others) != 100 || len(queue.sent) != 104 {
			t.Errorf("%d sends, of which %d were of the other event", len(queue.sent), len(others))
		}
		queue.isFull = false
		time.Sleep(time.Minute)
		if errs := port.Publish(t.Context(), batch); errs != nil || !port.refusals.isEmpty() {
			t.Errorf("after the queue has room: %v", errs)
		}
	})
}
