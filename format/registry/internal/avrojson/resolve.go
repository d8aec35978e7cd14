package avrojson

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/avro"
)

// Source is the text of a schema, and of those whose named types it uses, each after its own references.
type Source struct {
	Text       string
	References []string
}

// Resolver reads the data of a writer's schema with a reader's, by Avro's rules of schema resolution.
type Resolver struct {
	resolved *avro.Schema
	// output is the reader's schema with the writer's logical types.
	output *Schema
}

// NewResolver fails if the reader cannot read the writer's data.
func NewResolver(writer, reader Source) (*Resolver, error) {
	written, err := parseStorage(writer)
	if err != nil {
		return nil, err
	}
	read, err := parseStorage(reader)
	if err != nil {
		return nil, err
	}
	resolved, err := avro.Resolve(written, read)
	if err != nil {
		return nil, err
	}
	output, err := withWrittenTypes(writer, reader)
	return &Resolver{resolved: resolved, output: output}, err
}

var errUnresolved = errors.New("the data does not fit the latest schema")

// Convert takes data that the writer's schema has accepted, which bounds its size. Its error does not quote the data.
func (r *Resolver) Convert(data []byte) (Value, error) {
	var value any
	_, err := r.resolved.Decode(data, &value, avro.TaggedUnions())
	if err != nil {
		return Value{}, errUnresolved
	}
	rewritten, err := r.resolved.Encode(value)
	if err != nil {
		return Value{}, errUnresolved
	}
	return r.output.convert(rewritten)
}

// parseStorage leaves out logical types, so that no value changes on its way through Go.
func parseStorage(source Source) (schema *avro.Schema, err error) {
	var cache avro.SchemaCache
	for _, text := range append(source.References, source.Text) {
		schema, err = cache.Parse(withoutLogicalTypes(text), avro.WithLaxNames(nil))
		if err != nil {
			return nil, fmt.Errorf("parse it with its defaults: %w", err)
		}
	}
	return schema, nil
}

// withoutLogicalTypes keeps the text of defaults, whose numbers may have more digits than a float.
func withoutLogicalTypes(text string) string {
	var object map[string]json.RawMessage
	var list []json.RawMessage
	var stripped []byte
	switch {
	case json.Unmarshal([]byte(text), &object) == nil && object != nil:
		delete(object, "logicalType")
		for _, name := range []string{"type", "fields", "items", "values"} {
			if object[name] != nil {
				object[name] = json.RawMessage(withoutLogicalTypes(string(object[name])))
			}
		}
		stripped, _ = json.Marshal(object) // Its members are valid JSON.
	case json.Unmarshal([]byte(text), &list) == nil:
		for i := range list {
			list[i] = json.RawMessage(withoutLogicalTypes(string(list[i])))
		}
		stripped, _ = json.Marshal(list)
	default:
		return text
	}
	return string(stripped)
}
