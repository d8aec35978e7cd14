// Package debezium, for applications, reads Debezium's change events, as the JSON converter writes them with
// or without schemas, or as a schema registry has decoded them.
//
// A job's type is TABLE.create, TABLE.update, TABLE.delete, TABLE.read for a snapshot, or
// TABLE.truncate. Its payload is the event, with before, after, source and op, plus the member key.
//
// A row that ExtractNewRecordState has flattened is the payload itself, and so is an event of the outbox
// router. Their key is in meta.key.
//
// Other records are optional jobs, which are skipped unless they have a handler: TABLE.tombstone,
// debezium.heartbeat, debezium.transaction, debezium.schema_change and debezium.message.
package debezium

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/transport"
)

// Format returns format: debezium for config files.
func Format() format.Format {
	return format.Format{Name: "debezium", Configure: func(transport.Process) core.Decoder { return Decoder() }}
}

// Decoder returns the decoder of change events.
func Decoder() core.Decoder { return core.DecoderFunc(decode) }

func decode(_ context.Context, m *core.Origin) (*core.Job, error) {
	key, err := readKey(m.Key)
	if err != nil {
		return nil, fmt.Errorf("read the change event's key: %w", err)
	}
	event, err := readEvent(m.Body)
	if err != nil {
		return nil, err
	}
	job := &core.Job{}
	if event == nil {
		event = []byte(`{"before":null,"after":null}`)
		job.Type = tableOfTopic(m.Route) + ".tombstone"
		job.Optional = true
	} else if !classify(job, event, m.Route) {
		return unwrapped(m, key, event)
	}
	job.Payload = slices.Concat([]byte(`{"key":`), key, []byte(","), event[1:])
	return job, nil
}

// readKey returns the key as JSON.
func readKey(key string) ([]byte, error) {
	if key == "" {
		return []byte("null"), nil
	}
	value, ok := rawjson.Trimmed([]byte(key))
	if !ok {
		return core.Field{Value: []byte(key)}.AppendJSON(nil), nil
	}
	return withoutSchema(value)
}

var errNoEvent = errors.New("not a Debezium event: the body is not a JSON object")

// readEvent returns the value without its schema, or nil for a tombstone.
func readEvent(body []byte) ([]byte, error) {
	if len(body) == 0 {
		return nil, nil
	}
	value, ok := rawjson.Trimmed(body)
	if !ok {
		return nil, errors.New("not a Debezium event: the body is not JSON; Avro and Protobuf need a schema_registry")
	}
	event, err := withoutSchema(value)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the change event: %w", err)
	case rawjson.IsNull(event):
		return nil, nil
	}
	return event, nil
}

// classify sets the job's type, or reports false if the value is not in the form of Debezium's events.
func classify(job *core.Job, event []byte, topic string) bool {
	if event[0] != '{' {
		return false
	}
	var op, source []byte
	var names []string
	for name, value := range rawjson.Members(event) {
		switch name {
		case "op":
			op = value
		case "source":
			source = value
		}
		names = append(names, name)
	}
	operation := operationOf(rawjson.Text(op))
	if operation != "" && bytes.HasPrefix(source, []byte("{")) { // A flattened row may have such columns.
		table := cmp.Or(rawjson.Text(rawjson.At(source, "table")), rawjson.Text(rawjson.At(source, "collection")), tableOfTopic(topic))
		job.Type = table + "." + operation
		return true
	}
	kind := kindOf(rawjson.Text(op), names)
	if kind == "" {
		return false
	}
	job.Type = "debezium." + kind
	job.Optional = true
	return true
}

func operationOf(op string) string {
	switch op {
	case "c":
		return "create"
	case "u":
		return "update"
	case "d":
		return "delete"
	case "r":
		return "read"
	case "t":
		return "truncate"
	}
	return ""
}

// kindOf names a record that changes no row, from its op and the names of its members.
func kindOf(op string, names []string) string {
	has := func(name string) bool { return slices.Contains(names, name) }
	switch {
	case op == "m" && has("message"):
		return "message"
	case has("status") && has("data_collections"):
		return "transaction"
	case has("source") && has("tableChanges"):
		return "schema_change"
	case has("ts_ms") && len(names) == 1:
		return "heartbeat"
	}
	return ""
}

// tableOfTopic returns the last part of a topic such as shop.public.orders.
func tableOfTopic(topic string) string { return topic[strings.LastIndexByte(topic, '.')+1:] }
