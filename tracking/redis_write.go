package tracking

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"
)

const (
	// commitBatch keeps one script short, since the same Redis may be the broker.
	commitBatch = 128
	// noStamp is the stamp of a missing entry. Each write ends its entries with as many random bytes.
	noStamp = "--------"
)

type batchMemory [commitBatch]entryMemory

// batchMemories reuses the decoded entries, which would be the largest allocation of a tracked job.
var batchMemories = sync.Pool{New: func() any { return new(batchMemory) }}

// redisEntry is an entry with the stored state that it replaces.
type redisEntry struct {
	*entry
	stamp     string
	hadMarker bool
	stale     []staleMessage
}

// parseEntry decodes a reply of HMGET on the records hash.
func parseEntry(m *entryMemory, id string, reply any) (n redisEntry, err error) {
	data, exists := reply.(string)
	if n.stamp = noStamp; exists && len(data) > len(noStamp) {
		data, n.stamp = data[:len(data)-len(noStamp)], data[len(data)-len(noStamp):]
	}
	if n.entry, err = m.decode(id, data); err == nil {
		if n.hadMarker = n.marker() != nil; n.hadMarker {
			n.stale = n.staleMessages()
		}
	}
	return n, err
}

// modify uses optimistic locking. Batches that conflict are retried in smaller ones, so one
// busy entry cannot hold up the others.
func (s *redisStore) modify(ctx context.Context, ids []string, fn func(*entry)) (err error) {
	for size := commitBatch; len(ids) > 0 && err == nil; size = (size + 3) / 4 {
		ids, err = s.tryModify(ctx, ids, size, fn)
	}
	return err
}

// tryModify commits up to size entries in each script, and returns the ids that conflicted. It
// edits the next part of the ids while Redis writes the previous one.
func (s *redisStore) tryModify(ctx context.Context, ids []string, size int, fn func(*entry)) ([]string, error) {
	values, err := s.readFields(ctx, keyJobs, ids)
	if err != nil {
		return nil, err
	}
	parts := (len(ids) + commitBatch - 1) / commitBatch
	conflicts, errs := make([][]string, parts), make([]error, parts)
	var writes sync.WaitGroup
	for i := range parts {
		from, to := i*commitBatch, min((i+1)*commitBatch, len(ids))
		memory := batchMemories.Get().(*batchMemory)
		entries, err := s.prepare(ctx, memory, ids[from:to], values[from:to], fn)
		if errs[i] = err; err != nil {
			break
		}
		write := func() {
			// After an error the client may still be sending arguments that point into memory.
			if conflicts[i], errs[i] = s.commit(ctx, slices.Collect(slices.Chunk(entries, size))); errs[i] == nil {
				clear(memory[:to-from])
				batchMemories.Put(memory)
			}
		}
		if to < len(ids) {
			writes.Go(write)
		} else {
			write()
		}
	}
	writes.Wait()
	return slices.Concat(conflicts...), cmp.Or(errs...)
}

// prepare decodes entries, edits them and numbers the new records. It leaves entries in an
// unknown format alone.
func (s *redisStore) prepare(ctx context.Context, memory *batchMemory, ids []string, values []any, fn func(*entry)) ([]redisEntry, error) {
	entries := make([]redisEntry, 0, len(ids))
	var created []*edit
	for i, value := range values {
		n, err := parseEntry(&memory[i], ids[i], value)
		if err != nil {
			continue
		}
		if fn(n.entry); !n.changed() {
			continue
		}
		entries = append(entries, n)
		for _, e := range n.records {
			if e.Seq == 0 && e.stored() {
				created = append(created, e)
			}
		}
	}
	if len(created) == 0 {
		return entries, nil
	}
	last, err := takeNumbers.Run(ctx, s.client, []string{s.prefix + keyCounters}, len(created)).Int64()
	for i, e := range created {
		e.Seq = last - int64(len(created)-1-i)
	}
	return entries, err
}

// commit writes batches in one round trip and returns the ids of those that conflicted.
func (s *redisStore) commit(ctx context.Context, batches [][]redisEntry) (conflicts []string, err error) {
	var calls []commitCall
	for _, batch := range batches {
		calls = appendCommits(calls, s.prefix, batch)
	}
	pipe, replies := s.client.Pipeline(), make([]*redis.Cmd, len(calls))
	for i, call := range calls {
		replies[i] = commitScript.EvalSha(ctx, pipe, call.keys, call.args...)
	}
	if _, err := pipe.Exec(ctx); err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT") {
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
		for j := 0; !stored && j < len(call.entries); j++ {
			conflicts = append(conflicts, call.entries[j].id)
		}
	}
	return conflicts, nil
}
