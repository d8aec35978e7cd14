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
