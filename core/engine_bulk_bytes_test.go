package core_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/testenv/shapes"
)

// pushSized stores n jobs of a type whose envelopes have exactly size bytes.
func (s *fixture) pushSized(n, size int, name, jobType string) {
	for i := range n {
		body := envelope(fmt.Sprintf("%s-%d", name, i), jobType)
		s.push(body[:len(body)-1] + strings.Repeat(" ", size-len(body)) + "}")
	}
}

func TestBatchStartsWhenItsBytesAreFull(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		s.pushSized(10, 1000, "r", "row")
		r := &bulkRig{BulkOptions: core.BulkOptions{Wait: 10 * time.Second, MaxBytes: 4500}}
		r.start(s, slots(1))
		s.pass(time.Second)
		r.wantSizes(s, 4, 4)
		s.pass(10 * time.Second)
		r.wantSizes(s, 4, 4, 2)
	})
}

func TestJobAboveMaxBytesRunsAlone(t *testing.T) {
	onEveryBroker(t, func(s *fixture) {
		r := &bulkRig{BulkOptions: core.BulkOptions{Wait: 10 * time.Second, MaxBytes: 4500}}
		r.start(s, slots(1))
		s.pushSized(2, 1000, "small", "row")
		s.pass(time.Second)
		s.pushSized(2, 9000, "large", "row")
		s.pass(time.Second)
		r.wantSizes(s, 2, 1, 1)
	})
}

func TestBulkHandlerHoldsAboutMaxBytesPerSlot(t *testing.T) {
	const concurrency, perCall = 4, 4
	onBrokers(t, []drivertest.Shape{drivertest.Republishing(), shapes.UpperBound()}, func(s *fixture) {
		s.pushSized(200, 1000, "r", "row")
		r := &bulkRig{BulkOptions: core.BulkOptions{MaxBytes: perCall * 1000}, handle: bulkWork(time.Second)}
		e := r.start(s, slots(concurrency))
		most := 0
		for range 200 {
			s.pass(100 * time.Millisecond)
			most = max(most, e.Held())
		}
		if most > 2*concurrency*perCall || most < concurrency*perCall {
			s.Errorf("the engine held up to %d jobs", most)
		}
		s.want("jobs left", s.m.Held(queue).Waiting(), 0)
	})
}

func TestNegativeMaxBytesIsRefused(t *testing.T) {
	t.Parallel()
	err := core.HandleBulk(core.NewRegistry(), "row", core.BulkOptions{MaxBytes: -1}, bulkWork(0))
	if err == nil || !strings.Contains(err.Error(), "MaxBytes") {
		t.Errorf("got %v", err)
	}
}
