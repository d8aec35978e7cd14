package kafka_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/transport/kafka"
)

func TestTheDeadlineOfOnePublishFailsNoOther(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t)
	server.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		server.KeepControl()
		time.Sleep(5 * time.Millisecond) // Records then collect in the client.
		return nil, nil, false
	})
	port, err := driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{Partitions: 1}).OpenPublisher(t.Context(), ordersBinding())
	testenv.Must(t, err)
	defer func() { testenv.Must(t, port.Close(t.Context())) }()
	var callers sync.WaitGroup
	for i := range 16 {
		isImpatient := i%2 == 0
		timeout := time.Minute
		if isImpatient {
			timeout = time.Millisecond
		}
		callers.Go(func() {
			for range 20 {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				err := errors.Join(port.Publish(ctx, []core.Message{{Body: []byte("{}")}})...)
				cancel()
				isOwnTimeout := isImpatient && errors.Is(err, context.DeadlineExceeded)
				if err != nil && !isOwnTimeout {
					t.Errorf("with a timeout of %s: %v", timeout, err)
					return
				}
			}
		})
	}
	callers.Wait()
}

func TestAStalledBrokerGetsFewOfThePublishesThatHaveTimedOut(t *testing.T) {
	t.Parallel()
	server := fakeCluster(t)
	port, err := driverAt(t, "kafka://"+server.ListenAddrs()[0], kafka.Options{Partitions: 1}).OpenPublisher(t.Context(), ordersBinding())
	testenv.Must(t, err)
	defer func() { testenv.Must(t, port.Close(t.Context())) }()
	publish := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		return errors.Join(port.Publish(ctx, []core.Message{{Body: []byte("{}")}})...)
	}
	testenv.Must(t, publish(time.Minute))

	thawed := make(chan struct{})
	server.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		<-thawed
		return nil, nil, false
	})
	const timedOut = 40
	for range timedOut {
		if err := publish(10 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("on a stalled broker: %v", err)
		}
	}
	time.Sleep(2 * time.Second) // The client gives up on them after a second.
	close(thawed)
	testenv.Must(t, publish(time.Minute))
	// The client keeps up to five requests in flight.
	if stored := server.PartitionInfo("orders", 0).HighWatermark - 2; stored > timedOut/2 {
		t.Errorf("the broker has got %d of the %d jobs", stored, timedOut)
	}
}
