package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/goconsumer/consumer"
)

type order struct {
	ID int `json:"id"`
}

// jobID is derived from the order, so the shop does not have to store it.
func (o order) jobID() string { return fmt.Sprint("close-order-", o.ID) }

var closeOrder = consumer.Define[order]("orders", "order.close")

type shop struct {
	jobs    *consumer.Client
	timeout time.Duration
	log     *log.Logger
	// statusByOrder stands in for a database.
	statusByOrder sync.Map
}

func (s *shop) place(ctx context.Context, o order) error {
	s.statusByOrder.Store(o.ID, "open")
	s.log.Printf("order %d placed, payment due in %s", o.ID, s.timeout)
	_, err := closeOrder.Publish(ctx, s.jobs, o, consumer.ID(o.jobID()), consumer.Delay(s.timeout))
	return err
}

func (s *shop) pay(ctx context.Context, o order) error {
	if !s.statusByOrder.CompareAndSwap(o.ID, "open", "paid") {
		return fmt.Errorf("order %d is not open", o.ID)
	}
	s.log.Printf("order %d paid", o.ID)
	if err := s.jobs.Cancel(ctx, o.jobID()); err != nil {
		s.log.Printf("cancel %s: %v", o.jobID(), err) // the payment stands
	}
	return nil
}

// closeUnpaid checks the status, because a payment can arrive just as the job starts.
func (s *shop) closeUnpaid(_ context.Context, o order) error {
	if s.statusByOrder.CompareAndSwap(o.ID, "open", "closed") {
		s.log.Printf("order %d closed", o.ID)
	}
	return nil
}
