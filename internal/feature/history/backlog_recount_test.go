package history

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
)

type countingService struct {
	delayed  int64
	recounts int
}

func (s *countingService) BrokerStats(context.Context, string) (core.QueueStats, error) {
	return core.QueueStats{Ready: new(int64(0)), Delayed: new(s.delayed)}, nil
}

func (s *countingService) Recount(context.Context, string, *core.QueueStats) *int64 {
	s.recounts++
	return nil
}

func TestEmptyQueueIsRecountedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := &countingService{}
		i := inspector{service: service}
		for _, step := range []struct {
			delayed           int64
			samples, recounts int
		}{{0, 6, 1}, {0, 1, 1}, {1, 3, 3}, {0, 3, 1}} {
			*service = countingService{delayed: step.delayed}
			for range step.samples {
				if _, err := i.stats(t.Context(), "p"); err != nil {
					t.Fatal(err)
				}
				time.Sleep(sampleInterval)
			}
			if service.recounts != step.recounts {
				t.Errorf("%+v: %d recounts", step, service.recounts)
			}
		}
	})
}
