package core

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobid"
)

// Origin is a message as another program published it. A job that was decoded from one keeps it
// through retries, dead letters, replays and moves; see [Job.Origin].
type Origin struct {
	Body       []byte    // nil for a null value, and otherwise not nil, even if it is empty
	Route      string    // topic, routing key or list
	Key        string    // may be binary; "" = none
	Timestamp  time.Time // zero if the message has none
	Headers    Fields
	Properties Fields // fields of the broker's protocol, such as content_type or offset

	// What it was decoded to: type and payload, or their checksum if it was read from an envelope. While it is
	// being decoded, payload is the result of Payload, which is known to be valid JSON.
	jobType     string
	payload     []byte
	sum         uint32
	isStored    bool
	decoding    bool // a Decoder has it, so no other goroutine does
	decodeAgain bool // see Job.DecodeAgain
}

// Field is a header or a property of an [Origin].
type Field struct {
	Name  string
	Value []byte // nil for a null value
	JSON  bool   // Value is the JSON of a number, boolean, list or table, instead of text or bytes
}

// Fields may repeat a name. The last field of a name counts.
type Fields []Field

// Find returns the field of a name. ok is false if it is missing or null.
func (fs Fields) Find(name string) (field Field, ok bool) {
	for i := len(fs) - 1; i >= 0; i-- {
		if fs[i].Name == name {
			return fs[i], fs[i].Value != nil
		}
	}
	return Field{}, false
}

// Text returns the value of a field, or "" if it is missing or null.
func (fs Fields) Text(name string) string {
	field, _ := fs.Find(name)
	return string(field.Value)
}

// Origin returns the message that the job was decoded from, which must not be modified. It is nil for
// a job that was published as an envelope.
func (j *Job) Origin() *Origin { return j.origin }

// isFreshlyDecoded reports whether the job has not been in an envelope since it was decoded.
func (j *Job) isFreshlyDecoded() bool { return j.origin != nil && !j.origin.isStored }

// OrderingKey returns the key of the job's original message, or else meta.partitionKey.
func (j *Job) OrderingKey() string {
	if j.origin != nil && j.origin.Key != "" {
		return j.origin.Key
	}
	return j.Meta.PartitionKey()
}

// Origin returns the message of a delivery. It shares the delivery's memory.
func (d *Delivery) Origin() *Origin {
	var block struct { // saves allocations for a position that every message has
		Origin
		digits [16]byte
	}
	fields, digits := make(Fields, 0, len(d.Headers)+len(d.Properties)), block.digits[:0]
	for _, headers := range [...][]Header{d.Headers, d.Properties} {
		for _, h := range headers {
			n, isInteger := integerOf(h.Value)
			if !isInteger {
				fields = append(fields, fieldOf(h))
				continue
			}
			digits = strconv.AppendInt(digits[len(digits):], n, 10)
			fields = append(fields, Field{Name: h.Name, Value: slices.Clip(digits), JSON: true})
		}
	}
	m := &block.Origin
	m.Body = d.Body
	m.Route = d.Route
	m.Key = d.Key
	m.Timestamp = d.Timestamp
	m.Headers = slices.Clip(fields[:len(d.Headers)])
	m.Properties = slices.Clip(fields[len(d.Headers):])
	return m
}

func integerOf(value any) (n int64, ok bool) {
	if small, ok := value.(int32); ok {
		return int64(small), true
	}
	n, ok = value.(int64)
	return n, ok
}

func fieldOf(h Header) Field {
	field := Field{Name: h.Name}
	switch value := h.Value.(type) {
	case nil:
	case []byte:
		field.Value = value
	case string:
		field.Value = append([]byte{}, value...)
	case time.Time:
		field.Value = value.UTC().AppendFormat(nil, time.RFC3339Nano)
	default:
		text, err := rawjson.Marshal(value)
		if err != nil { // such as NaN
			text = fmt.Append(nil, value)
		}
		field.Value = text
		field.JSON = err == nil
	}
	return field
}

// Payload returns the body as a job's payload. A JSON object or array is unchanged. Any other body
// becomes {"base64": BYTES}, with the member "value" if it is also text. Both members are null for
// a null body.
func (o *Origin) Payload() json.RawMessage {
	payload := payloadOf(o.Body)
	if o.decoding {
		o.payload = payload
	}
	return payload
}

func payloadOf(body []byte) []byte {
	if body == nil {
		return []byte(`{"value":null,"base64":null}`)
	}
	if text, ok := rawjson.Trimmed(body); ok && isContainer(text) {
		return text
	}
	return rawjson.Opaque(body)
}

func isContainer(text []byte) bool { return len(text) > 0 && (text[0] == '{' || text[0] == '[') }

// deriveID returns the ID of a message that has none. It is the same for a redelivery, and differs
// between messages that differ in any way.
func (o *Origin) deriveID(queue string) string {
	isBare := (o.Route == "" || o.Route == queue) && o.Key == "" && o.Timestamp.IsZero()
	if isBare && len(o.Headers) == 0 && len(o.Properties) == 0 && o.Body != nil {
		return jobid.Derive(queue, o.Body)
	}
	h := sha256.New()
	write := func(part []byte) {
		h.Write(binary.AppendUvarint(nil, uint64(len(part))))
		h.Write(part)
	}
	write(fmt.Appendf(nil, "%q %q %q %d %t", queue, o.Route, o.Key, o.Timestamp.UnixMilli(), o.Body == nil))
	write(o.Body)
	for _, fields := range []Fields{o.Headers, o.Properties} {
		sorted := slices.Clone(fields) // a broker's table has no order
		slices.SortStableFunc(sorted, func(a, b Field) int { return cmp.Compare(a.Name, b.Name) })
		for _, field := range sorted {
			write([]byte(field.Name))
			write(field.Value)
		}
		write(nil)
	}
	return "job_" + hex.EncodeToString(h.Sum(nil)[:12])
}
