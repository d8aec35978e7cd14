package producer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/slicex"
)

// abandonDelay is how long a record outlives its caller's context. With that record, the client fails all buffered ones of
// its partition, also those of other callers. So a working broker gets the time to answer.
const abandonDelay = time.Second

// maxAbandonedBytes is above 0, so that one stalled partition does not at once stop the publishes to all others.
const maxAbandonedBytes = 8 << 20

// SendAll produces records, and returns the result of each, translated by Error. Those of one key are stored in their
// order. It waits for a stalled broker until the deadline of ctx, or else for the sender's timeout.
func (s *Sender) SendAll(ctx context.Context, records []*kgo.Record) []error {
	if err := s.gate.Pass(ctx); err != nil { // The delivery timeout bounds this wait.
		return slices.Repeat([]error{core.NotStored(fmt.Errorf("the caller has left before the record was sent to kafka: %w", err))}, len(records))
	}
	sending, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(abandonDelay, giveUp) })
	b := batch{Sender: s, records: records, errs: make([]error, len(records)), inDoubt: make([]bool, len(records)), sending: sending}
	var run []int
	var failure error
	for i, r := range records {
		b.errs[i] = failure // It must not overtake a record that its caller will send again.
		run = append(run, i)
		// The client would refuse a large record and send the later ones.
		endsRun := i == len(records)-1 || (r.Key != nil && s.mayBeTooLarge(r))
		if endsRun && failure == nil {
			failure = b.sendRun(ctx, run)
			run = nil
		}
	}
	ended := ctx.Err()
	if ended == nil {
		stop()
	}
	for i, err := range b.errs {
		b.errs[i] = Error(records[i], err)
		if ended != nil && errors.Is(err, ended) {
			b.errs[i] = fmt.Errorf("topic %s: %w", records[i].Topic, ended)
		}
		if !b.inDoubt[i] {
			b.errs[i] = core.NotStored(b.errs[i])
		}
	}
	return b.errs
}

func (s *Sender) mayBeTooLarge(r *kgo.Record) bool {
	return SizeOf(r) > int(cmp.Or(s.maxBytes[r.Topic], DefaultBatchBytes))/2
}

// SizeOf counts the bytes of a record's key, value and headers.
func SizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}

// batch is one call of SendAll.
type batch struct {
	*Sender
	records []*kgo.Record
	errs    []error
	inDoubt []bool          // an attempt may have stored the record
	sending context.Context // the context of the records
}

// sendRun sets the errors of some records, and returns one that is not about a size. The client fails all the later
// records of a partition together with one, so those that are sent again in their order have not been overtaken.
func (b *batch) sendRun(ctx context.Context, run []int) (failure error) {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(b.timeout)
	}
	b.attempt(ctx, run, b.produce)
	for time.Now().Before(deadline) {
		stalled := b.having(run, func(err error) bool { return errors.Is(err, kgo.ErrRecordTimeout) })
		if len(stalled) == 0 {
			break
		}
		b.attempt(ctx, stalled, func(ctx context.Context, r *kgo.Record, done func(error)) { b.produce(ctx, again(r), done) })
	}
	for _, i := range run {
		if failure != nil && isTooLarge(b.errs[i]) {
			b.errs[i] = failure
		} else if isTooLarge(b.errs[i]) {
			b.attempt(ctx, []int{i}, b.produceLarge)
		}
		if !isTooLarge(b.errs[i]) {
			failure = cmp.Or(failure, b.errs[i])
		}
	}
	return failure
}

func (b *batch) having(indexes []int, matches func(error) bool) (found []int) {
	return slicex.Filter(indexes, func(i int) bool { return matches(b.errs[i]) })
}

// attempt produces some records once, and sets their errors to the client's or to that of ctx.
func (b *batch) attempt(ctx context.Context, indexes []int, produce func(context.Context, *kgo.Record, func(error))) {
	type result struct {
		index int
		err   error
	}
	if ctx.Err() != nil {
		for _, i := range indexes {
			b.errs[i] = ctx.Err()
		}
		return
	}
	results := make(chan result, len(indexes))
	for _, i := range indexes {
		b.errs[i] = errUnanswered
		produce(b.sending, b.records[i], func(err error) { results <- result{index: i, err: err} })
	}
	for range indexes {
		select {
		case r := <-results: // each record has a delivery timeout
			b.errs[r.index] = r.err
			b.inDoubt[r.index] = b.inDoubt[r.index] || !isRefusal(r.err)
		case <-ctx.Done():
			unanswered := b.having(indexes, func(err error) bool { return errors.Is(err, errUnanswered) })
			bytes := 0
			for _, i := range unanswered {
				b.errs[i] = ctx.Err()
				b.inDoubt[i] = true
				bytes += recordOverhead + SizeOf(b.records[i])
			}
			b.gate.Abandon(bytes, func() {
				for range unanswered {
					<-results
				}
			})
			return
		}
	}
}

// recordOverhead keeps small records below the number at which the client makes Produce wait.
const recordOverhead = 1 << 10

// isRefusal recognises the answers that a broker gives before it appends a record.
func isRefusal(err error) bool {
	refusals := []error{
		kerr.TopicAuthorizationFailed, kerr.UnknownTopicOrPartition, kerr.InvalidTopicException, kerr.InvalidRecord,
		kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat,
	}
	return isTooLarge(err) || isDeniedID(err) || slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

var errUnanswered = errors.New("the broker has not answered")
