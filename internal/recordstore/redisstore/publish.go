package redisstore

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/recordstore"
)

// sentinelAddress is what go-redis shows for every client of a Sentinel.
const sentinelAddress = "FailoverClient"

// Carry queues the records of messages behind their jobs, if their store is on the server of client. The driver calls
// sent once it knows whether the jobs are stored.
func Carry(ctx context.Context, client redis.Cmdable, pipe redis.Pipeliner, records recordstore.Carried, msgs []core.Message) (sent func(isPublished bool)) {
	s, isRedis := records.Store().(*Store)
	if !isRedis || !s.sharesServerWith(client) {
		return func(bool) {}
	}
	if !records.MayPipeline() {
		return records.NotePipeline
	}
	inserted := s.insert(ctx, pipe, records.Changes(msgs))
	return func(isPublished bool) {
		records.NotePipeline(isPublished)
		result := recordstore.StoredWithoutJob
		if isPublished {
			result = recordstore.StoredWithJob
		}
		for _, id := range inserted() {
			records.Mark(id, result)
		}
	}
}

// sharesServerWith reports whether a client's commands certainly reach the store's database.
func (s *Store) sharesServerWith(client redis.Cmdable) bool {
	ours, isOursSingle := s.direct.client.(*redis.Client)
	theirs, isTheirsSingle := client.(*redis.Client)
	if !isOursSingle || !isTheirsSingle {
		return false
	}
	a := ours.Options()
	b := theirs.Options()
	return a.Addr == b.Addr && a.Addr != sentinelAddress && a.DB == b.DB && a.Username == b.Username
}

// insert queues the writes of new entries in a publisher's pipeline. After that has run, inserted returns
// the ids that are stored. It leaves out a whole script's if one of them was not new.
func (s *Store) insert(ctx context.Context, pipe redis.Pipeliner, changes []recordstore.Change) (inserted func() []string) {
	stamps := slices.Repeat([]string{noStamp}, len(changes))
	var calls []commitCall
	for batch := range slices.Chunk(changes, commitBatch) {
		calls = appendCommits(calls, s.direct.prefix, batch, stamps)
	}
	replies := make([]*redis.Cmd, len(calls))
	for i, call := range calls {
		replies[i] = call.script.EvalSha(ctx, pipe, call.keys, call.args...)
	}
	return func() (ids []string) {
		for i, call := range calls {
			conflicts, err := replies[i].Slice()
			if err != nil || len(conflicts) > 0 {
				continue
			}
			for j := range call.changes {
				ids = append(ids, call.changes[j].ID)
			}
		}
		return ids
	}
}

// fitsInsertScript reports whether a change is the first publish of an id, without a delay or indexed fields.
func fitsInsertScript(change *recordstore.Change, stamps []string) bool {
	return stamps[change.Position] == noStamp && change.IsFirstPublish && change.Due.IsZero() && len(change.Fields) == 0
}

// newInsert takes one change.
func newInsert(prefix string, changes []recordstore.Change) commitCall {
	change := &changes[0]
	record := &change.Rows[0]
	indexes := index(record.To).stored()
	byState := indexes[0].name()
	byType := indexes[1].name()
	keys := []string{keyJobs, keyEnvelopes, keyCounters, keyEvents, keyIndex + byState, keyIndex + byType, indexes[0].directory(), indexes[1].directory(), keyProbe}
	for i := range keys {
		keys[i] = prefix + keys[i]
	}
	entry := change.Entry.Encode()
	head := entry[:record.Record.SeqOffset]
	tail := append(entry[record.Record.SeqOffset+1:], newStamp()...)
	event := codec.Encode(make([]byte, 0, usualEventBytes), &record.Events, recordstore.EventsLayout)
	args := []any{&change.ID, head, tail, record.Envelope, event, streamEntries, streamField, byState, byType}
	return commitCall{script: insertScript, changes: changes, keys: keys, args: args}
}
