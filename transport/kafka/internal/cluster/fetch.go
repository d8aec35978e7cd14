package cluster

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the parts of a Fetch request that is sent without the client's consumer. That
// consumer has one position per partition, so processes cannot share it.

// Position is the next record to fetch from a partition.
type Position struct {
	Topic         string
	TopicID       [16]byte
	Partition     int32
	Leader, Epoch int32 // a broker refuses the fetch if either has changed
	Offset        int64
}

// Fetch limits. A broker exceeds them for the first batch of a response.
const (
	fetchBytes          = 512 << 10
	fetchPartitionBytes = 64 << 10
)

// NewDecompressor returns the one for a response to such a request.
func NewDecompressor() *Decompressor { return &Decompressor{Limit: 16 * fetchBytes} }

// NewFetch returns a request for committed records that does not wait for any.
func NewFetch(positions []Position) *kmsg.FetchRequest {
	const readCommitted = 1
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = readCommitted
	req.MaxBytes = fetchBytes
	type topic struct {
		name string
		id   [16]byte
	}
	indexes := map[topic]int{}
	for _, at := range positions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = at.Partition
		p.CurrentLeaderEpoch = at.Epoch
		p.FetchOffset = at.Offset
		p.PartitionMaxBytes = fetchPartitionBytes
		i, ok := indexes[topic{at.Topic, at.TopicID}]
		if !ok {
			i = len(req.Topics)
			indexes[topic{at.Topic, at.TopicID}] = i
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.Topic, TopicID: at.TopicID})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}
	return req
}

// Decode returns the records from at on, control records included, and the offset to fetch next.
func (at Position) Decode(fetched *kmsg.FetchResponseTopicPartition, decompressor *Decompressor) (records []*kgo.Record, next int64, err error) {
	options := kgo.ProcessFetchPartitionOpts{
		Topic: at.Topic, Partition: at.Partition, Offset: at.Offset,
		IsolationLevel: kgo.ReadCommitted(), KeepControlRecords: true,
	}
	decoded, next := kgo.ProcessFetchPartition(options, fetched, decompressor, nil)
	return decoded.Records, next, decoded.Err
}
