package redisstore

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/goconsumer/consumer/tracking/internal/storage"
)

// sentinelAddress is what go-redis shows for every client of a Sentinel.
const sentinelAddress = "FailoverClient"

// SharesServerWith reports whether a client's commands certainly reach the store's database.
func (s *Store) SharesServerWith(client redis.UniversalClient) bool {
	ours, isOursSingle := s.direct.client.(*redis.Client)
	theirs, isTheirsSingle := client.(*redis.Client)
	if !isOursSingle || !isTheirsSingle {
		return false
	}
	a := ours.Options()
	b := theirs.Options()
	return a.Addr == b.Addr && a.Addr != sentinelAddress && a.DB == b.DB && a.Username == b.Username
}

// Insert queues the writes of new entries in a publisher's pipeline. After that has run, inserted returns
// the ids that are stored. It leaves out a whole script's if one of them was not new.
func (s *Store) Insert(ctx context.Context, pipe redis.Pipeliner, changes []storage.Change) (inserted func() []string) {
	stamps := slices.Repeat([]string{noStamp}, len(changes))
	var calls []commitCall
	for batch := range slices.Chunk(changes, commitBatch) {
		calls = appendCommits(calls, s.direct.prefix, batch, stamps)
	}
	replies := make([]*redis.Cmd, len(calls))
	for i, call := range calls {
		replies[i] = commitScript.EvalSha(ctx, pipe, call.keys, call.args...)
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
