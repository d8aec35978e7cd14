package group

import (
	"bytes"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/transport/kafka/internal/message"
)

func TestADetachedRecordDoesNotReferToItsBatch(t *testing.T) {
	t.Parallel()
	p := testPartition(io.Discard)
	for offset, hasHeader := range []bool{false, true, false} {
		batch := []byte("keyvalueheader")
		fetched := &kgo.Record{Topic: "orders", Offset: int64(offset), Key: batch[:3], Value: batch[3:8]}
		if hasHeader {
			fetched.Headers = []kgo.RecordHeader{{Key: "trace", Value: batch[8:]}}
		}
		e := p.load(fetched)
		id := e.JobID()
		e.detach()
		clear(batch)
		*fetched = kgo.Record{}

		if !bytes.Equal(e.record.Key, []byte("key")) || !bytes.Equal(e.record.Value, []byte("value")) {
			t.Errorf("record %d has the key %q and the value %q", offset, e.record.Key, e.record.Value)
		}
		if trace, _ := message.Header(e.record, "trace"); hasHeader && trace != "header" {
			t.Errorf("record %d has the header %q", offset, trace)
		}
		if e.JobID() != id {
			t.Errorf("record %d has the id %s, want %s", offset, e.JobID(), id)
		}
	}
}
