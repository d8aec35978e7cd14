package format

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/selector"
)

// source reads one value of a message, or of the job that its format has decoded. A missing or null
// value has a nil Value, and a null in JSON also has JSON set.
type source func(m *core.Origin, job *core.Job) core.Field

// CheckSource returns an error unless text is a source of a [Mapping]. The error continues a sentence
// that starts with the name of the field.
func CheckSource(text string) error {
	_, err := parseSource(text)
	return err
}

// parseSource reads one source, or several between bars.
func parseSource(text string) (source, error) {
	var sources []source
	for part := range selector.Sources(text) {
		next, err := parseSingle(part)
		if err != nil {
			return nil, err
		}
		sources = append(sources, next)
	}
	if len(sources) == 1 {
		return sources[0], nil
	}
	return func(m *core.Origin, job *core.Job) core.Field {
		for _, read := range sources {
			if value := read(m, job); len(value.Value) > 0 && string(value.Value) != `""` {
				return value
			}
		}
		return core.Field{}
	}, nil
}

func parseSingle(s selector.Source) (source, error) {
	kind, name, hasName := s.Root, s.Path, s.HasPath
	switch kind {
	case "header", "property":
		return fieldSource(kind, strings.TrimPrefix(s.Text[len(kind):], "."))
	case "route", "topic", "routing_key":
		return withoutPath(kind, hasName, readRoute)
	case "timestamp":
		return withoutPath(kind, hasName, readTimestamp)
	case "key":
		return pathSource(readKey, name, hasName)
	case "body", "payload":
		return pathSource(readBody, name, hasName)
	case "meta":
		return pathSource(readMeta, name, hasName)
	}
	hint := ""
	if best, near := nearest.Of(kind, []string{"header", "property", "route", "topic", "routing_key", "timestamp", "key", "body", "meta"}); near {
		hint = fmt.Sprintf("; did you mean %q?", best)
	}
	return nil, fmt.Errorf("must be header.NAME, property.NAME, key, route, timestamp, body.PATH or meta.PATH%s", hint)
}

func fieldSource(kind, name string) (source, error) {
	if name == "" {
		return nil, fmt.Errorf("must name the %s, as in %s.type", kind, kind)
	}
	isHeader := kind == "header"
	return func(m *core.Origin, _ *core.Job) core.Field {
		fields := m.Properties
		if isHeader {
			fields = m.Headers
		}
		field, _ := fields.Find(name)
		return field
	}, nil
}

func withoutPath(kind string, hasPath bool, read source) (source, error) {
	if hasPath {
		return nil, fmt.Errorf("has a path after %s, which has no parts", kind)
	}
	return read, nil
}

// pathSource reads a part of the JSON that whole returns.
func pathSource(whole source, text string, hasPath bool) (source, error) {
	if !hasPath {
		return whole, nil
	}
	path, err := rawjson.SplitPath(text)
	if err != nil {
		return nil, err
	}
	return func(m *core.Origin, job *core.Job) core.Field {
		field := whole(m, job)
		document := bytes.TrimSpace(field.Value)
		if !field.JSON && !rawjson.Valid(document) {
			return core.Field{}
		}
		value := rawjson.At(document, path...)
		if rawjson.IsNull(value) {
			return core.Field{JSON: value != nil}
		}
		return core.Field{Value: value, JSON: true}
	}, nil
}

func readRoute(m *core.Origin, _ *core.Job) core.Field { return textField(m.Route) }

func readTimestamp(m *core.Origin, _ *core.Job) core.Field {
	if m.Timestamp.IsZero() {
		return core.Field{}
	}
	return core.Field{Value: strconv.AppendInt(nil, m.Timestamp.UnixMilli(), 10), JSON: true}
}

// readKey prefers meta.key, in which a schema registry leaves the key that it has decoded.
func readKey(m *core.Origin, job *core.Job) core.Field {
	if decoded := job.Meta.Get("key"); !rawjson.IsNull(decoded) {
		return core.Field{Value: decoded, JSON: true}
	}
	return textField(m.Key)
}

func readBody(_ *core.Origin, job *core.Job) core.Field {
	return core.Field{Value: job.Payload, JSON: true}
}

func readMeta(_ *core.Origin, job *core.Job) core.Field {
	return core.Field{Value: job.Meta.JSON(), JSON: true}
}

func textField(text string) core.Field {
	if text == "" {
		return core.Field{}
	}
	return core.Field{Value: []byte(text)}
}

// textOf returns a value as a type or an ID. Binary data, such as a 16-byte UUID, is written in hex.
func textOf(value core.Field) string {
	switch {
	case value.JSON && len(value.Value) > 0 && value.Value[0] == '"':
		return rawjson.Unquote(value.Value)
	case !value.JSON && (!utf8.Valid(value.Value) || bytes.IndexByte(value.Value, 0) >= 0):
		return hex.EncodeToString(value.Value)
	}
	return string(value.Value)
}

// unquoted reads a header that holds a JSON string, as those of Kafka Connect's JSON converter do.
func unquoted(value core.Field) core.Field {
	if bytes.HasPrefix(value.Value, []byte(`"`)) && rawjson.Valid(value.Value) {
		value.JSON = true
	}
	return value
}
