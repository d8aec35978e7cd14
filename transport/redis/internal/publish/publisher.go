// Package publish adds jobs to a queue's ready lists and delay set.
package publish

import (
	"cmp"
	"context"
	"sync"

	goredis "github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/fault"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

const maxBody = 512 << 20 // the largest Redis string

// Publisher publishes to one queue. It is safe for concurrent use.
type Publisher struct {
	Queue *broker.Queue

	mu     sync.RWMutex // read-locked during writes
	closed bool
}

// Publish stores msgs in order, with one LPUSH per ready list and one script call for the
// delayed ones. A message with a *broker.ReplicationError is stored on the master.
func (p *Publisher) Publish(ctx context.Context, msgs []core.Message) []error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	k, errs := p.Queue.Keys, make([]error, len(msgs))
	ready := make([][]int, len(k.Lists)) // indexes into msgs, per list
	var delayed, recorded []int
	for i, m := range msgs {
		switch {
		case p.closed:
			errs[i] = core.NotStored(core.ErrClosed)
		case len(m.Body) > maxBody:
			errs[i] = core.ErrTooLarge
		case p.Queue.HasRecords:
			recorded = append(recorded, i)
		case m.Delay > 0:
			delayed = append(delayed, i)
		default:
			list := k.ListForMessage(m) - 1
			if ready[list] == nil {
				ready[list] = make([]int, 0, len(msgs)-i)
			}
			ready[list] = append(ready[list], i)
		}
	}
	for list, indexes := range ready {
		p.inChunks(ctx, msgs, indexes, errs, func(chunk []int, addRecords func(goredis.Pipeliner)) error {
			entries := p.entriesOf(ctx, list+1, msgs, chunk)
			if entries != nil {
				_, err := p.Queue.EvalBefore(ctx, addRecords, script.PublishKeys, k.Groups.After(k.Lists...), append([]any{list + 1}, entries...)...)
				return err
			}
			args := slicex.Map(chunk, func(at int) any { return k.WithPHPFields(msgs[at].Body, 0) })
			return p.Queue.Write(ctx, func(pipe goredis.Pipeliner) goredis.Cmder {
				push := pipe.LPush(ctx, k.Lists[list], args...)
				addRecords(pipe)
				return push
			})
		})
	}
	p.inChunks(ctx, msgs, delayed, errs, func(chunk []int, addRecords func(goredis.Pipeliner)) error {
		args := append(make([]any, 0, 1+2*len(chunk)), k.ScoreUnit)
		for _, at := range chunk {
			args = append(args, k.WithPHPFields(msgs[at].Body, 0), script.Micros(msgs[at].Delay))
		}
		_, err := p.Queue.EvalBefore(ctx, addRecords, script.Schedule, []string{k.Delay, k.Wakeup}, args...)
		return err
	})
	p.publishForLibrary(ctx, msgs, recorded, errs)
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

// publishForLibrary stores the messages at indexes so that the library of the queue knows them.
func (p *Publisher) publishForLibrary(ctx context.Context, msgs []core.Message, indexes []int, errs []error) {
	p.inChunks(ctx, msgs, indexes, errs, func(chunk []int, addRecords func(goredis.Pipeliner)) error {
		batch := slicex.Map(chunk, func(at int) core.Message { return msgs[at] })
		return library.Publish(ctx, p.Queue, batch, addRecords)
	})
}

// entriesOf returns the entries of some messages for the ready list with a 1-based number. It returns nil if the queue
// is not keyed, or if a key cannot be found now. The intake then files them.
func (p *Publisher) entriesOf(ctx context.Context, list int, msgs []core.Message, chunk []int) []any {
	k, b := p.Queue.Keys, &p.Queue.Binding
	if !k.Keyed {
		return nil
	}
	entries := make([]any, len(chunk))
	for i, at := range chunk {
		body := k.WithPHPFields(msgs[at].Body, 0)
		key, due, err := b.KeyOf(ctx, &core.Delivery{Body: body})
		if err != nil {
			return nil
		}
		entries[i] = append(k.Header(list, key, b.Ordering == core.OrderingKey, due), body...)
	}
	return entries
}

// inChunks stores the messages at indexes in chunks of bounded size. After an error it
// fails the remaining messages too, to keep their order.
func (p *Publisher) inChunks(ctx context.Context, msgs []core.Message, indexes []int, errs []error, store storeFunc) {
	for len(indexes) > 0 {
		n, size := 0, 0
		for ; n < min(len(indexes), script.MaxBatch); n++ {
			size += len(msgs[indexes[n]].Body)
			if n > 0 && size > script.MaxBatchBytes {
				break
			}
		}
		err := fault.At(fault.RedisPublishAsked)
		if err == nil {
			err = p.storeWithRecords(ctx, msgs, indexes[:n], store)
		}
		if err == nil {
			err = fault.At(fault.RedisPublished)
		}
		if err != nil {
			explained := failure(p.Queue, err)
			for i, at := range indexes {
				errs[at] = explained
				if i >= n || broker.HadNoEffect(err) {
					errs[at] = core.NotStored(explained)
				}
			}
			return
		}
		indexes = indexes[n:]
	}
}

// WhileOpen runs write and makes Close wait for it. After Close it returns core.ErrClosed.
func (p *Publisher) WhileOpen(write func() error) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.closed {
		return core.ErrClosed
	}
	return write()
}

// Close waits for the writes in progress.
func (p *Publisher) Close(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	return nil
}
