package core_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

func TestBatchFetchedDuringARevocationKeepsItsOrder(t *testing.T) {
	onBroker(t, shapes.Lanes(), func(s *fixture) {
		const keys = 8 // enough to use every lane
		publish := func(jobType string) {
			var msgs []core.Message
			for key := range keys {
				id := fmt.Sprint(key, "-", jobType)
				msgs = append(msgs, core.Message{ID: id, Key: fmt.Sprint(key), Body: []byte(envelope(id, jobType))})
			}
			if errs := s.pub.Publish(s.Context(), msgs); errs != nil {
				s.Fatal(errs)
			}
			s.pass(100 * time.Millisecond)
		}
		handlers := map[string]core.Handler{"running": work(time.Second), "requeued": succeed, "fetched": succeed}
		ordered := func(c *core.EngineConfig) { c.Binding.Ordering, c.Binding.Concurrency = core.OrderingKey, 3*keys }
		s.start(handlers, ordered, extend(core.Extension{Check: func(_ context.Context, jobs []*core.Job) []error {
			if jobs[0].Type == "fetched" {
				time.Sleep(200 * time.Millisecond) // the second engine joins meanwhile
			}
			return nil
		}}))
		want := []string{"running", "requeued", "fetched"}
		for _, jobType := range want {
			publish(jobType)
		}
		s.start(handlers, ordered)
		s.pass(time.Minute)

		started := map[string][]string{}
		for _, ev := range s.events(eventkind.Started) {
			key, _, _ := strings.Cut(ev.Job.ID, "-")
			started[key] = append(started[key], ev.Job.Type)
		}
		s.want("keys", len(started), keys)
		for key, got := range started {
			if !slices.Equal(got, want) {
				s.Errorf("key %s ran %v, want %v", key, got, want)
			}
		}
	})
}
