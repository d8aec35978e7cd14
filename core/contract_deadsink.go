package core

import (
	"context"

	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/notify"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// DeadSink stores dead letters outside the transport. The engine acknowledges the original message
// only after its record is stored. Store may block. It returns nil if all records were stored,
// otherwise one error per record. The engine retries the failed ones.
type DeadSink interface {
	Store(ctx context.Context, records []*DeadRecord) []error
}

// runSink writes dead letters to the DeadSink until ctx ends. It runs beside run, so that a slow sink
// delays no other settlement. The end of ctx also cancels a call in progress.
func (s *settler) runSink(ctx context.Context) {
	for notify.Wait(ctx, s.deadAdded) {
		for {
			batch := s.take(&s.dead)
			if len(batch) == 0 {
				break
			}
			s.storeDead(ctx, s.dropDisowned(batch))
		}
	}
}

// storeDead stores dead letters and queues their originals for acknowledgement.
func (s *settler) storeDead(ctx context.Context, batch []*task) {
	if len(batch) == 0 {
		return
	}
	records := slicex.Map(batch, func(t *task) *DeadRecord { return t.deadRecord() })
	errs := s.settings.DeadSink.Store(ctx, records)

	var failed error
	for i, t := range batch {
		var err error
		if errs != nil {
			err = errs[i]
		}
		if err == nil {
			err = fault.At(fault.EngineDeadStored)
		}
		if err != nil {
			failed = err
			s.retryLater(t, err)
			continue
		}
		t.inDeadSink = true
		s.enqueue(t)
	}
	s.report(operationSettle, failed)
}
