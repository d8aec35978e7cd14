package redisstore

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

const (
	// commitBatch keeps one script short, since the same Redis may be the broker.
	commitBatch = 128
	// noStamp is the stamp of a missing entry. Each write ends its entries with as many random bytes.
	noStamp = "--------"
)

// splitStamp takes apart an element of the reply of HMGET on keyJobs.
func splitStamp(reply any) (entry, stamp string) {
	value, _ := reply.(string)
	end := len(value) - len(noStamp)
	if end <= 0 {
		return value, noStamp
	}
	return value[:end], value[end:]
}

// Modify uses optimistic locking: a batch is committed only if each of its entries still has the
// stamp that it was read with. Batches that conflict are retried in smaller ones, so one busy entry
// cannot hold up the others.
func (s *store) Modify(ctx context.Context, ids []string, edit storage.Editor) (err error) {
	for size := commitBatch; len(ids) > 0 && err == nil; size = (size + 3) / 4 {
		ids, err = s.tryModify(ctx, ids, size, edit)
	}
	return err
}

// tryModify commits up to size entries in each script, and returns the ids that conflicted. It
// edits the next part of the ids while Redis writes the previous one.
func (s *store) tryModify(ctx context.Context, ids []string, size int, edit storage.Editor) ([]string, error) {
	values, err := s.readFields(ctx, keyJobs, ids)
	if err != nil {
		return nil, err
	}
	entries, stamps := make([]string, len(ids)), make([]string, len(ids))
	for i, value := range values {
		entries[i], stamps[i] = splitStamp(value)
	}
	reserve := func(n int) (int64, error) {
		return takeNumbers.Run(ctx, s.client, []string{s.prefix + keyCounters}, n).Int64()
	}
	parts := (len(ids) + commitBatch - 1) / commitBatch
	conflicts, errs := make([][]string, parts), make([]error, parts)
	var writes sync.WaitGroup
	for i := range parts {
		from, to := i*commitBatch, min((i+1)*commitBatch, len(ids))
		changes, err := edit(ids[from:to], entries[from:to], reserve)
		if err != nil {
			errs[i] = err
			break
		}
		write := func() { conflicts[i], errs[i] = s.commit(ctx, changes, stamps[from:to], size) }
		if to < len(ids) {
			writes.Go(write)
		} else {
			write()
		}
	}
	writes.Wait()
	return slices.Concat(conflicts...), cmp.Or(errs...)
}

// commit writes changes in one round trip, in batches of up to size, and returns the ids of the
// batches that conflicted. stamps is indexed by Change.Position.
func (s *store) commit(ctx context.Context, changes []storage.Change, stamps []string, size int) (conflicts []string, err error) {
	var calls []commitCall
	for batch := range slices.Chunk(changes, size) {
		calls = appendCommits(calls, s.prefix, batch, stamps)
	}
	pipe, replies := s.client.Pipeline(), make([]*redis.Cmd, len(calls))
	for i, call := range calls {
		replies[i] = commitScript.EvalSha(ctx, pipe, call.keys, call.args...)
	}
	_, err = pipe.Exec(ctx)
	if err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT") {
		return nil, err
	}
	for i, call := range calls {
		reply := replies[i]
		if redis.HasErrorPrefix(reply.Err(), "NOSCRIPT") {
			reply = commitScript.Eval(ctx, s.client, call.keys, call.args...)
		}
		stored, err := reply.Bool()
		if err != nil {
			return nil, err
		}
		for j := 0; !stored && j < len(call.changes); j++ {
			conflicts = append(conflicts, call.changes[j].ID)
		}
	}
	return conflicts, nil
}
