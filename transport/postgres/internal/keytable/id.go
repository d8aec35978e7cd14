package keytable

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"time"

	"github.com/goconsumer/consumer/transport/postgres/internal/jobtable"
)

// ID is the id of a row of consumer_job_keys. It starts with a hash of queue, priority and key, and ends with a generation.
//
// An open snapshot keeps every version of a row, and PostgreSQL visits all versions of an id whenever it checks that
// the id is unique. So a fair key moves on to a new generation now and then, when none of its jobs waits. An ordering
// key must never have two rows, so its generation is a further part of the hash.
type ID = [16]byte

// generationAt is the offset of the generation in an ID.
const generationAt = 12

// IDOf derives the id of a key from its queue, priority and text.
func IDOf(queue string, level int16, key string) ID {
	sum := sha256.Sum256([]byte(queue + "\x00" + string(rune('0'+jobtable.Rank(level))) + key))
	return ID(sum[:16])
}

func inGeneration(id ID, generation uint32) ID {
	binary.BigEndian.PutUint32(id[generationAt:], generation)
	return id
}

// LowestID is the same for all generations of a key, so it serves to compare keys.
func LowestID(id ID) ID { return inGeneration(id, 0) }

// HighestID returns the id of the same key in its last generation.
func HighestID(id ID) ID { return inGeneration(id, math.MaxUint32) }

// firstGeneration is that of a fair key without a row. It changes seldom, because concurrent publishers that disagree
// give the key a second turn until the jobs of one of their statements have started. The low bits and the highest one
// leave room to count up.
func firstGeneration(now time.Time) uint32 {
	const periodSeconds, periods = 16, 1 << 15
	return uint32(now.Unix()/periodSeconds%periods) << 16
}
