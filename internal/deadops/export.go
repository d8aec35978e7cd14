package deadops

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// AppendLine appends e to dst as one NDJSON line, without the newline. A stored record is copied
// with its line breaks removed. A bare job, or an entry that is not a JSON object, is wrapped in a
// record.
func AppendLine(dst []byte, e *deadletter.Entry) []byte {
	members := rawjson.MemberMap(e.Stored)
	// A bare job is wrapped, because an import gives fresh attempts only to a record.
	if members["job"] == nil && e.Record.Job != nil {
		return append(dst, OneLine(deadletter.Append(nil, &e.Record))...)
	}
	if members != nil {
		return append(dst, OneLine(e.Stored)...)
	}
	return deadletter.Append(dst, &core.DeadRecord{
		Raw: e.Stored, Error: "the entry is not a dead-letter record", At: time.Unix(0, 0), Reason: jobrun.ReasonMalformed,
	})
}

// OneLine removes line breaks from JSON text. They can occur only between tokens, so values are
// unchanged. Text without line breaks is returned as is.
func OneLine(text []byte) []byte {
	if !bytes.ContainsAny(text, "\r\n") {
		return text
	}
	var line bytes.Buffer
	if json.Compact(&line, text) != nil { // exceeds encoding/json's nesting limit
		return bytes.Map(func(r rune) rune {
			if r == '\r' || r == '\n' {
				return ' '
			}
			return r
		}, text)
	}
	return line.Bytes()
}
