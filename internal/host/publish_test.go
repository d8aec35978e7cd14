package host

import (
	"cmp"
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
)

func TestMaxSizeCountsTheDueTimeOfADelayedJob(t *testing.T) {
	s := openOn(t, drivertest.NewMemory(drivertest.Shape{}).Open())
	job := &core.Job{ID: "j", Type: "x", Payload: []byte("{}"), Attempt: 1, MaxAttempts: 1}
	s.Config().Process("a").MaxSize = len(job.Append(nil))
	for delay, want := range map[time.Duration]error{0: nil, time.Hour: core.ErrTooLarge} {
		if err := cmp.Or(s.Publishers.Publish(t.Context(), "a", []core.Outgoing{{Job: job, Delay: delay}})...); !errors.Is(err, want) {
			t.Errorf("delay %s: got %v, want %v", delay, err, want)
		}
	}
}
