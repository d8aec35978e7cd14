package main

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ThreeDotsLabs/watermill/message"
)

// oneMessage is a subscriber that settles as Watermill's do: it rejects its open
// message when it closes.
type oneMessage struct {
	closing chan struct{}
	acked   atomic.Bool
}

func (s *oneMessage) Subscribe(ctx context.Context, _ string) (<-chan *message.Message, error) {
	out := make(chan *message.Message)
	go func() {
		defer close(out)
		msgCtx, settled := context.WithCancel(ctx)
		msg := message.NewMessage("1", encodeJob(orderPaid{OrderID: 1}))
		msg.SetContext(msgCtx)
		out <- msg
		select {
		case <-msg.Acked():
			s.acked.Store(true)
		case <-s.closing:
		}
		settled()
		<-s.closing
	}()
	return out, nil
}

func (s *oneMessage) Close() error {
	close(s.closing)
	return nil
}

func TestTheRouterStopsAfterItsLastAcknowledgement(t *testing.T) {
	subscriber := &oneMessage{closing: make(chan struct{})}
	started := make(chan struct{})
	handle := func(context.Context, orderPaid) error {
		close(started)
		time.Sleep(50 * time.Millisecond)
		return nil
	}
	stop, err := runRouter(t.Context(), subscriber, queue, worker{concurrency: 1, handle: handle})
	if err != nil {
		t.Fatal(err)
	}
	<-started
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	if !subscriber.acked.Load() {
		t.Error("the subscriber closed before the handled message was acknowledged")
	}
}
