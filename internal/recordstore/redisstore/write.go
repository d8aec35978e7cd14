package redisstore

import (
	"context"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/internal/recordstore"
	"github.com/goconsumer/consumer/internal/shared/jobrecord"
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

// snapshot is what a writer takes to be stored under some ids.
type snapshot struct {
	ids, entries, stamps []string
}

// add appends an element of the reply of HMGET on keyJobs.
func (s *snapshot) add(id string, reply any) {
	entry, stamp := splitStamp(reply)
	s.ids = append(s.ids, id)
	s.entries = append(s.entries, entry)
	s.stamps = append(s.stamps, stamp)
}

func (s *snapshot) slice(from, to int) snapshot {
	return snapshot{s.ids[from:to], s.entries[from:to], s.stamps[from:to]}
}

// Modify uses optimistic locking: a batch is committed only if each of its entries still has the
// stamp that it was read with. Batches that conflict are retried in smaller ones, so one busy entry
// cannot hold up the others.
func (s *store) Modify(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) error {
	return recordstore.ModifyInParts(ctx, ids, 2*commitBatch, likelyNew, edit, func(ctx context.Context, part []string, edit recordstore.Editor) error {
		return s.modifyPart(ctx, part, likelyNew, edit)
	})
}

func (s *store) modifyPart(ctx context.Context, ids []string, likelyNew bool, edit recordstore.Editor) (err error) {
	values := make([]any, len(ids))
	if !likelyNew {
		values, err = s.readFields(ctx, keyJobs, ids)
	}
	n := len(values)
	known := snapshot{make([]string, 0, n), make([]string, 0, n), make([]string, 0, n)}
	for i, value := range values {
		known.add(ids[i], value)
	}
	if likelyNew {
		known, err = s.tryModify(ctx, known, commitBatch, edit)
	}
	for size := commitBatch; len(known.ids) > 0 && err == nil; size = (size + 3) / 4 {
		known, err = s.tryModify(ctx, known, size, edit)
	}
	return err
}

// tryModify commits up to size entries in each script, and returns those that conflicted as they are
// now. It edits the next part while Redis writes the previous one. The parts are written in order,
// which is that of their sequence numbers.
func (s *store) tryModify(ctx context.Context, known snapshot, size int, edit recordstore.Editor) (conflicts snapshot, err error) {
	var writing sync.WaitGroup
	for from := 0; from < len(known.ids); from += commitBatch {
		to := min(from+commitBatch, len(known.ids))
		part := known.slice(from, to)
		var calls []commitCall
		for batch := range slices.Chunk(edit(part.ids, jobrecord.Encoded(part.entries)), size) {
			calls = appendCommits(calls, s.prefix, batch, part.stamps)
		}
		writing.Wait()
		if err != nil {
			break
		}
		write := func() { err = s.commit(ctx, calls, &conflicts) }
		if to < len(known.ids) {
			writing.Go(write)
		} else {
			write()
		}
	}
	return conflicts, err
}

// commit sends calls in one round trip, and adds the entries of those that conflicted.
func (s *store) commit(ctx context.Context, calls []commitCall, conflicts *snapshot) error {
	pipe, replies := s.client.Pipeline(), make([]*redis.Cmd, len(calls))
	for i, call := range calls {
		replies[i] = call.script.EvalSha(ctx, pipe, call.keys, call.args...)
	}
	_, err := pipe.Exec(ctx)
	if err != nil && !redis.HasErrorPrefix(err, "NOSCRIPT") {
		return err
	}
	for i, call := range calls {
		reply := replies[i]
		if redis.HasErrorPrefix(reply.Err(), "NOSCRIPT") {
			reply = call.script.Eval(ctx, s.client, call.keys, call.args...)
		}
		current, err := reply.Slice()
		if err != nil {
			return err
		}
		for j, value := range current {
			conflicts.add(call.changes[j].ID, value)
		}
	}
	return nil
}
