package postgres

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"time"
)

// keyID is the id of a row of consumer_job_keys. It starts with a hash of queue, priority and key, and ends with a generation.
//
// An open snapshot keeps every version of a row, and PostgreSQL visits all versions of an id whenever it checks that
// the id is unique. So a fair key moves on to a new generation now and then, when none of its jobs waits. An ordering
// key must never have two rows, so its generation is a further part of the hash, as it is for publishers of release 0.5.0.
type keyID = [16]byte

// generationAt is the offset of the generation in a keyID.
const generationAt = 12

func idOfKey(queue string, level int16, key string) keyID {
	sum := sha256.Sum256([]byte(queue + "\x00" + string(rune('0'+rank(level))) + key))
	return keyID(sum[:16])
}

func inGeneration(id keyID, generation uint32) keyID {
	binary.BigEndian.PutUint32(id[generationAt:], generation)
	return id
}

// lowestID is the same for all generations of a key, so it serves to compare keys.
func lowestID(id keyID) keyID { return inGeneration(id, 0) }

func highestID(id keyID) keyID { return inGeneration(id, math.MaxUint32) }

// firstGeneration is that of a fair key without a row. It changes seldom, because concurrent publishers that disagree
// give the key a second turn until the jobs of one of their statements have started. The low bits and the highest one
// leave room to count up.
func firstGeneration(now time.Time) uint32 {
	const periodSeconds, periods = 16, 1 << 15
	return uint32(now.Unix()/periodSeconds%periods) << 16
}
