package producer

import (
	"hash/crc32"
	"hash/fnv"
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
)

// bytesInARow is about ten small jobs. The client's default of 64 KiB gives hundreds in a row to one worker.
const bytesInARow = 2 << 10

// The client libraries whose default hashes PartitionerOf knows.
const (
	Java       = "java"
	Sarama     = "sarama"
	Librdkafka = "librdkafka"
)

// Partitioner hashes keys as Kafka's own clients do. Records without a key go to the partitions in turn. One follows
// its predecessor only if that is still unconfirmed, so that the records of a burst share batches.
func Partitioner() kgo.Partitioner { return partitioner{} }

// PartitionerOf is Partitioner with the hash of a client library. The default is Java.
func PartitionerOf(library string) kgo.Partitioner {
	switch library {
	case Sarama:
		return partitioner{hasher: kgo.SaramaCompatHasher(fnv1a)}
	case Librdkafka:
		return partitioner{hasher: func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) }}
	}
	return partitioner{}
}

func fnv1a(key []byte) uint32 {
	hash := fnv.New32a()
	_, _ = hash.Write(key) // It never fails.
	return hash.Sum32()
}

type partitioner struct {
	hasher kgo.PartitionerHasher // nil for Java's
}

// ForTopic implements kgo.Partitioner.
func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &topicPartitioner{TopicPartitioner: kgo.StickyKeyPartitioner(p.hasher).ForTopic(topic), current: -1}
}

// topicPartitioner embeds the partitioner for keys. The client does not call it concurrently.
type topicPartitioner struct {
	kgo.TopicPartitioner
	current int // the partition of the last record without a key, or -1
	bytes   int // sent to current in a row
}

var _ kgo.TopicBackupPartitioner = (*topicPartitioner)(nil)

// PartitionByBackup implements kgo.TopicBackupPartitioner. Of the partitions with the fewest unconfirmed records, it
// takes the next in turn, which avoids a slow broker.
func (p *topicPartitioner) PartitionByBackup(r *kgo.Record, n int, partitions kgo.TopicBackupIter) int {
	if r.Key != nil {
		return p.Partition(r, n)
	}
	if p.current < 0 || p.current >= n { // A random start spreads the jobs of programs that publish only one.
		p.current = rand.IntN(n)
	}
	p.bytes += len(r.Value)
	var next, nextTurn int
	fewest := int64(math.MaxInt64)
	for range n {
		number, unconfirmed := partitions.Next()
		if number == p.current && unconfirmed > 0 && p.bytes < bytesInARow {
			return number
		}
		turn := number - p.current
		if turn <= 0 {
			turn += n
		}
		isSooner := unconfirmed == fewest && turn < nextTurn
		if unconfirmed < fewest || isSooner {
			next = number
			nextTurn = turn
			fewest = unconfirmed
		}
	}
	p.current = next
	p.bytes = len(r.Value)
	return next
}
