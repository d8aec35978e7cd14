package share_test

import (
	"errors"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/testenv/testproxy"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/kafka/internal/share"
	"github.com/goconsumer/consumer/transport/kafka/internal/testqueue"
)

func TestLocksAreRenewedWhileJobsRun(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "4000", kafka.Options{})
	q.Push(0, testqueue.Jobs(2)...)
	s, _ := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, 2)
	other, _ := q.OpenSource(&testqueue.Notices{})
	q.ReceiveNothing(other, 6*time.Second)
	q.Done(s, ds...)
	if left := unacknowledged(q); len(left) > 0 {
		t.Errorf("unacknowledged offsets: %v", left)
	}
}

func TestDisconnectCancelsJobsAndMakesThemStale(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "60000", kafka.Options{})
	q.Push(0, testqueue.Jobs(2)...)
	s, proxy := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, 2)
	proxy.Cut() // the broker releases the connection's locks
	for _, d := range ds {
		select {
		case <-d.Lost:
		case <-time.After(15 * time.Second): // long before its lock would be renewed
			t.Fatalf("the lost lock of %s was not detected", d.Ref)
		}
	}
	for _, err := range q.Settle(s, testqueue.AllDone(ds...)...) {
		if !errors.Is(err, core.ErrStale) {
			t.Errorf("late settlement: %v, want ErrStale", err)
		}
	}
	q.Done(s, q.Receive(s, 2)...)
}

func TestRejectedAckIsStale(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "30000", kafka.Options{})
	q.Push(0, testqueue.Jobs(1)...)
	s, proxy := q.OpenSource(&testqueue.Notices{})
	d := q.Receive(s, 1)[0]
	resume := s.(*share.Source).Freeze() // keeps the locks from being verified first
	proxy.Cut()
	result := make(chan error, 1)
	go s.Settle(testqueue.AllDone(d), func(_ int, err error) { result <- err })
	resume()
	if err := <-result; !errors.Is(err, core.ErrStale) {
		t.Errorf("got %v, want ErrStale", err)
	}
	if again := q.Receive(s, 1)[0]; again.Found.N == 0 {
		t.Errorf("%s was redelivered without a crash count", again.Ref)
	}
}

func TestLocksExpireWhileNoBrokerResponds(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "4000", kafka.Options{})
	const n = 6
	q.Push(0, testqueue.Jobs(n)...)
	s, proxy := q.OpenSource(&testqueue.Notices{})
	ds := q.Receive(s, n)
	proxy.Stall(testproxy.ToServer)
	over := time.After(8 * time.Second) // twice the lock duration
	for _, d := range ds {
		select {
		case <-d.Lost:
		case <-over:
			t.Fatalf("the expired lock of %s was not detected", d.Ref)
		}
	}
	proxy.Resume(testproxy.ToServer)
	q.Done(s, q.Receive(s, n)...)
}
