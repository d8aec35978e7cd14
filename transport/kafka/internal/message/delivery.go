package message

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/goconsumer/consumer/core"
)

// escapePrefix is put before the name of another program's header that the driver would take for
// its own. Handlers get the original name.
const escapePrefix = HeaderPrefix + "original-"

func needsEscape(h kgo.RecordHeader) bool {
	return isReserved(h) || strings.HasPrefix(h.Key, escapePrefix)
}

// Admit prepares a record of a job topic. Reserved headers are trusted only in the group's own
// topics, so an envelope loses them. Another program's message keeps them under escaped names.
func Admit(r *kgo.Record, content core.Content) {
	switch {
	case content == core.ContentForeign:
		escape(r.Headers)
	case slices.ContainsFunc(r.Headers, isReserved):
		r.Headers = UserHeaders(r.Headers)
	}
}

func escape(headers []kgo.RecordHeader) {
	for i, h := range headers {
		if needsEscape(h) {
			headers[i].Key = escapePrefix + h.Key
		}
	}
}

// Delivery returns a delivery with the record's value, key, position and user headers. Unless the
// queue holds only envelopes, it also describes the original record. The caller sets Foreign.
func Delivery(r *kgo.Record, content core.Content) *core.Delivery {
	d := &core.Delivery{Body: r.Value, Key: string(r.Key), Ref: Ref(r)}
	if content != core.ContentEnvelopes { // one allocation for properties and headers
		both := make([]core.Header, 0, properties+len(r.Headers))
		d.Properties = both[:0:properties]
		d.Headers = both[properties:properties]
	}
	for _, h := range r.Headers {
		if isReserved(h) {
			continue
		}
		if d.Headers == nil {
			d.Headers = make([]core.Header, 0, len(r.Headers))
		}
		if content == core.ContentForeign {
			h.Key = strings.TrimPrefix(h.Key, escapePrefix)
		}
		d.Headers = append(d.Headers, core.Header{Name: h.Key, Value: h.Value})
	}
	if content != core.ContentEnvelopes {
		Describe(d, r)
	}
	return d
}

// properties is the number of properties that Describe sets.
const properties = 2

// Describe sets the route, timestamp and properties of d to those of r's original record.
func Describe(d *core.Delivery, r *kgo.Record) {
	at, ms := position{r.Topic, r.Partition, r.Offset}, r.Timestamp.UnixMilli()
	if ref, ok := Header(r, HeaderOrigin); ok {
		at, ms = parseRef(ref), timestampOf(r)
	}
	if ms > 0 { // Kafka stores -1 for none
		d.Timestamp = time.UnixMilli(ms)
	}
	if at.topic != "" {
		d.Route = at.topic
		d.Properties = append(d.Properties[:0], core.Header{Name: "partition", Value: at.partition}, core.Header{Name: "offset", Value: at.offset})
	}
}

type position struct {
	topic     string
	partition int32
	offset    int64
}

// Position returns where the record of a delivery was read.
func Position(d *core.Delivery) (topic string, partition int32, offset int64) {
	at := parseRef(d.Ref)
	return at.topic, at.partition, at.offset
}

// parseRef reverses Ref. It returns the zero position for the reference of another broker.
func parseRef(ref string) position {
	topic, rest, _ := strings.Cut(ref, "/")
	partitionText, offsetText, _ := strings.Cut(rest, "/")
	partition, partitionErr := strconv.ParseInt(partitionText, 10, 32)
	offset, offsetErr := strconv.ParseInt(offsetText, 10, 64)
	if partitionErr != nil || offsetErr != nil {
		return position{}
	}
	return position{topic, int32(partition), offset}
}
