package debezium

import (
	"bytes"
	"cmp"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// This file reads the records that a transformation has taken out of their change event.

// unwrapped returns the job of an outbox event or of a flattened row. value has no schema.
func unwrapped(m *core.Origin, key, value []byte) (*core.Job, error) {
	job := outboxEvent(m, value)
	if job == nil {
		job = flattenedRow(m, value)
	}
	if job == nil {
		return nil, errNoEvent
	}
	return job, job.Meta.Set("key", key)
}

// outboxEvent returns nil unless the record has the header of the outbox event router.
func outboxEvent(m *core.Origin, value []byte) *core.Job {
	id := headerText(m, "id")
	if id == "" {
		return nil
	}
	if value[0] == '"' { // The router leaves a JSON column as text.
		inner, isJSON := rawjson.Trimmed([]byte(rawjson.Unquote(value)))
		if isJSON {
			value = inner
		}
	}
	return &core.Job{Type: tableOfTopic(m.Route), ID: id, Payload: rawjson.Container(value)}
}

// flattenedRow reads a record of ExtractNewRecordState. Only its optional fields and headers tell the operation.
func flattenedRow(m *core.Origin, row []byte) *core.Job {
	if row[0] != '{' {
		return nil
	}
	op := cmp.Or(rawjson.Text(rawjson.At(row, "__op")), headerText(m, "__op"))
	isDeleted := bytes.Contains(rawjson.At(row, "__deleted"), []byte("true"))
	if isDeleted {
		op = "d"
	}
	return &core.Job{Type: tableOfTopic(m.Route) + "." + cmp.Or(operationOf(op), "change"), Payload: row}
}

// headerText returns a header in the form of any of Kafka Connect's converters.
func headerText(m *core.Origin, name string) string {
	text := m.Headers.Text(name)
	value, isJSON := rawjson.Trimmed([]byte(text))
	if !isJSON {
		return text
	}
	value, err := withoutSchema(value)
	if err != nil || value[0] != '"' {
		return text
	}
	return rawjson.Unquote(value)
}
