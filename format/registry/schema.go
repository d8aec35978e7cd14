package registry

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/goconsumer/consumer/format/registry/internal/avrojson"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/format/registry/internal/protofile"
	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// schema is a compiled schema. With neither avro nor proto, it is a JSON Schema.
type schema struct {
	idJSON string
	// size is the length of the schema's text and of its references, in bytes.
	size  int
	avro  *avrojson.Schema
	proto *protofile.File
	// title is set only for a JSON Schema.
	title string
	// metas maps a type name to its *core.Meta; see metaOf.
	metas sync.Map

	// reader is the latest schema of the subject, or nil. resolver is set with it for Avro.
	reader   *schema
	resolver *avrojson.Resolver
}

// value is a converted body or key.
type value struct {
	json   []byte
	schema *schema
	// name is the name of the value's type.
	name string
	// protobufSize is the size of the Protobuf message without its prefix.
	protobufSize int
	// unions is a JSON object with the types in Avro unions, or nil.
	unions []byte
}

func compile(ctx context.Context, id schemaID, source *source) (s *schema, err error) {
	defer func() {
		if v := recover(); v != nil { // this goroutine is not the engine's, which would recover
			err = fmt.Errorf("its parser panicked: %v", v)
		}
		if err != nil {
			s, err = nil, unusable(id, errtext.Cut(err.Error(), 400))
		}
	}()
	s = &schema{idJSON: id.String(), size: source.size}
	if id.isGUID {
		s.idJSON = strconv.Quote(s.idJSON)
	}
	switch source.Type {
	case "", "AVRO":
		s.avro, err = avrojson.Compile(source.Text, source.avro().References)
	case "PROTOBUF":
		imports := map[string]string{}
		for _, imported := range source.imports {
			for _, name := range imported.names {
				imports[name] = imported.text
			}
		}
		s.proto, err = protofile.Compile(ctx, source.Text, imports)
	case "JSON":
		s.title = titleOf(source.Text)
	default:
		err = fmt.Errorf("its type is %q instead of AVRO, PROTOBUF or JSON", source.Type)
	}
	return s, err
}

func unusable(id schemaID, cause string) error {
	return fmt.Errorf("schema %s is unusable: %s", id, cause)
}

func titleOf(jsonSchema string) string {
	root, ok := rawjson.Trimmed([]byte(jsonSchema))
	if !ok {
		return ""
	}
	return rawjson.Text(rawjson.At(root, "title"))
}

func (s *schema) convert(f frame) (v value, err error) {
	switch {
	case s.avro != nil:
		v, err = s.convertAvro(f.data)
	case s.proto != nil:
		v, err = s.convertProtobuf(f)
	default:
		v.name = s.title
		v.json, err = checkJSON(f.data)
	}
	if err != nil {
		return value{}, fmt.Errorf("decode with schema %s: %w", f.id, err)
	}
	v.schema = s
	return v, nil
}

func (s *schema) convertAvro(data []byte) (value, error) {
	converted, err := s.avro.Convert(data)
	if err == nil && s.resolver != nil && !s.avro.IsBytes() {
		converted, err = s.resolver.Convert(data)
	}
	return value{json: converted.JSON, name: converted.Name, unions: converted.Unions}, err
}

func (s *schema) convertProtobuf(f frame) (value, error) {
	indexes := f.data
	if f.inHeader {
		indexes = f.indexes
	}
	message, data, err := s.proto.Find(indexes)
	if err != nil {
		return value{}, err
	}
	if f.inHeader {
		data = f.data
	}
	file := s.proto
	if s.reader != nil {
		file = s.reader.proto
		message, err = file.Named(message.FullName())
	}
	if err != nil {
		return value{}, err
	}
	text, err := file.Convert(message, data)
	return value{json: text, name: string(message.FullName()), protobufSize: len(data)}, err
}

// checkJSON does not validate against the schema: JSON can be read without one, and rejecting a message
// is up to the producer's serializer or the handler.
func checkJSON(data []byte) ([]byte, error) {
	data, ok := rawjson.Trimmed(data)
	switch {
	case !ok:
		return nil, errors.New("the data is not JSON")
	case rawjson.DeeperThan(data, bounds.MaxNesting):
		return nil, plain.ErrTooDeep
	}
	return data, nil
}
