package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/deadops"
	"github.com/goconsumer/consumer/transport/redis/internal/broker"
	"github.com/goconsumer/consumer/transport/redis/internal/deadlist"
	"github.com/goconsumer/consumer/transport/redis/internal/library"
	"github.com/goconsumer/consumer/transport/redis/internal/script"
)

// deadLetters is the dead-letter store of one queue. It also serves as a sink for
// processes on other transports. It is safe for concurrent use.
type deadLetters struct {
	q       *broker.Queue
	dropped func(n int, ids []string)
}

var (
	_ deadletter.Opener = (*Driver)(nil)
	_ deadops.Excluder  = (*deadLetters)(nil)
	_ deadops.Seeker    = (*deadLetters)(nil)
)

// OpenDeadLetters implements deadletter.Opener.
func (d *Driver) OpenDeadLetters(_ context.Context, b core.Binding) (deadletter.Store, error) {
	return d.deadLettersOf(b, nil)
}

// deadLettersOf returns the store of b's queue. dropped receives the entries that
// on_full: drop_oldest removes. If it is nil, they are logged.
func (d *Driver) deadLettersOf(b core.Binding, dropped func(n int, ids []string)) (*deadLetters, error) {
	q, _, err := d.resolve(b)
	if err != nil {
		return nil, err
	}
	if dropped == nil {
		dropped = func(n int, ids []string) {
			b.Logger.Warn("dead letters dropped, the list is full (on_full: drop_oldest)", "queue", b.Queue, "dropped", n, "ids", ids)
		}
	}
	return &deadLetters{q: q, dropped: dropped}, nil
}

// Count returns the number of dead letters.
func (l *deadLetters) Count(ctx context.Context) (sum int64, err error) {
	lengths, err := l.lengths(ctx)
	for _, n := range lengths {
		sum += n
	}
	return sum, err
}

func (l *deadLetters) lengths(ctx context.Context) (lengths []int64, err error) {
	for _, key := range l.q.Keys.DeadLists() {
		n, err := l.q.Client().LLen(ctx, key).Result()
		if err != nil {
			return nil, l.q.WrapSetup("count "+key, err)
		}
		lengths = append(lengths, n)
	}
	return lengths, nil
}

// Visit reads the dead letters, oldest first, and then any separate list of malformed input.
// It skips entries added after the call, so a replay ends even if its jobs fail again.
func (l *deadLetters) Visit(ctx context.Context, visit func(deadletter.Page) error) error {
	return l.visitFrom(ctx, 0, visit)
}

// Seek implements deadops.Seeker. A position is the number of earlier entries.
func (l *deadLetters) Seek(ctx context.Context, _ deadletter.Filter, from int64, visit func(*deadletter.Entry, int64) error) error {
	position := from - 1
	return l.visitFrom(ctx, from, func(page deadletter.Page) error {
		return deadops.EachOf(page, func(e *deadletter.Entry) error {
			position++
			return visit(e, position)
		})
	})
}

func (l *deadLetters) visitFrom(ctx context.Context, skip int64, visit func(deadletter.Page) error) error {
	lengths, err := l.lengths(ctx)
	for i := 0; err == nil && i < len(lengths); i++ {
		err = deadlist.Visit(ctx, l.q, l.q.Keys.DeadLists()[i], skip, lengths[i]-skip, visit)
		skip = max(skip-lengths[i], 0)
	}
	if err == deadletter.ErrEnough {
		return nil
	}
	return err
}

// Exclude acquires the replay lock. It waits long enough for a crashed replay's lock to expire.
func (l *deadLetters) Exclude(ctx context.Context) (context.Context, func(), error) {
	return deadlist.Lock(ctx, l.q)
}

// Store adds dead letters from another transport, subject to max_len and on_full. It
// returns nil if all were stored, and otherwise one result per record.
func (l *deadLetters) Store(ctx context.Context, records []*core.DeadRecord) []error {
	var errs []error
	for chunk := range slices.Chunk(records, script.MaxBatch) {
		errs = append(errs, l.storeChunk(ctx, chunk)...)
	}
	if cmp.Or(errs...) == nil {
		return nil
	}
	return errs
}

func (l *deadLetters) storeChunk(ctx context.Context, records []*core.DeadRecord) []error {
	k, policy := l.q.Keys, l.q.Binding.DeadLetters
	args := []any{policy.MaxLen, policy.OnFull == core.OnFullDropOldest}
	for _, r := range records {
		args = append(args, deadletter.Append(nil, r))
	}
	result, err := l.q.Eval(ctx, script.StoreDead, []string{k.Dead, k.DeadRaw}, args...)
	if err != nil {
		return slices.Repeat([]error{l.q.WrapSetup("store dead letters in "+k.Dead, err)}, len(records))
	}
	reply, errs := script.ParseReply(result.([]any)), make([]error, len(records))
	var stored []*core.DeadRecord
	for i := range errs {
		switch reply.Codes[i] {
		case script.OK:
			stored = append(stored, records[i])
		case script.DeadFull:
			errs[i] = core.ErrDeadLettersFull
		default:
			errs[i] = fmt.Errorf("store dead letters in %s: redis at %s answered: %s", k.Dead, l.q.Address(), reply.Error)
		}
	}
	if len(reply.Dropped) > 0 {
		l.dropped(len(reply.Dropped), reply.Dropped)
	}
	err = library.AddFailed(ctx, l.q, stored)
	if err != nil {
		return slices.Repeat([]error{err}, len(records))
	}
	return errs
}
