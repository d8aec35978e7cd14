package protofile

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/goconsumer/consumer/format/internal/decimal"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// Convert returns data, an encoded message of one of the file's types, as a JSON object. Errors do not
// quote the data.
//
// It differs from protojson in writing 64-bit integers as numbers and decimals as strings, in stable
// white space, and in a limit on the output.
func (f *File) Convert(message protoreflect.MessageDescriptor, data []byte) ([]byte, error) {
	c := converter{files: f.files, out: make([]byte, 0, 2*len(data)+128), maxOutBytes: plain.Limit(len(data))}
	c.object(c.unmarshal(message, data), 0)
	if c.err != nil {
		return nil, c.err
	}
	return c.out, nil
}

// converter holds one conversion. It writes no further values after the first error. Its methods take
// the number of objects and arrays around their value.
type converter struct {
	files       *protoregistry.Files
	out         []byte
	maxOutBytes int
	// memory is the number of bytes that the unmarshalled messages take.
	memory int
	err    error
}

func (c *converter) fail(err error) { c.err = cmp.Or(c.err, err) }

func (c *converter) unmarshal(message protoreflect.MessageDescriptor, data []byte) protoreflect.Message {
	m := dynamicpb.NewMessage(message)
	c.memory += memoryFor(message, data, 0)
	if c.memory > maxMemory {
		c.fail(errTooManyValues)
		return m
	}
	c.fail(unmarshalInto(m, data))
	return m
}

var errMalformed = errors.New("the data is truncated or malformed")

func unmarshalInto(m proto.Message, data []byte) (err error) {
	defer func() {
		if recover() != nil { // package proto panics if a map entry repeats its key with another wire type
			err = errMalformed
		}
	}()
	options := proto.UnmarshalOptions{
		Merge: true, AllowPartial: true, DiscardUnknown: true,
		Resolver:       (*protoregistry.Types)(nil), // the program's own extensions do not apply
		RecursionLimit: maxMessageDepth,
	}
	err = options.Unmarshal(data, m)
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "recursion depth"):
		return plain.ErrTooDeep
	case strings.Contains(err.Error(), "UTF-8"):
		return errors.New("a string is not UTF-8")
	}
	return errMalformed
}

// open starts an object or array. It reports false if the conversion must end.
func (c *converter) open(bracket byte, depth int) bool {
	if depth >= bounds.MaxNesting {
		c.fail(plain.ErrTooDeep)
	}
	c.out = append(c.out, bracket)
	return c.err == nil
}

// separate writes a comma, except at the start of an object or array.
func (c *converter) separate() {
	last := c.out[len(c.out)-1]
	if last != '{' && last != '[' {
		c.out = append(c.out, ',')
	}
}

func (c *converter) key(name string) {
	c.separate()
	c.out = append(rawjson.AppendString(c.out, name), ':')
}

func (c *converter) object(m protoreflect.Message, depth int) {
	if c.open('{', depth) {
		c.members(m, depth+1)
		c.out = append(c.out, '}')
	}
}

func (c *converter) members(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		c.key(string(field.Name()))
		declaresDefault := field.HasDefault() && field.ContainingOneof() == nil
		showsDefault := !field.HasPresence() || declaresDefault
		if !showsDefault && !m.Has(field) {
			c.out = append(c.out, "null"...)
		} else {
			c.field(field, m.Get(field), depth)
		}
	}
	c.checkSize()
}

func (c *converter) checkSize() {
	if len(c.out) > c.maxOutBytes {
		c.fail(plain.ErrTooLarge)
	}
}

func (c *converter) field(field protoreflect.FieldDescriptor, v protoreflect.Value, depth int) {
	switch {
	case field.IsMap():
		c.entries(field, v.Map(), depth)
	case field.IsList():
		c.list(field, v.List(), depth)
	default:
		c.single(field, v, depth)
	}
}

func (c *converter) list(field protoreflect.FieldDescriptor, list protoreflect.List, depth int) {
	c.open('[', depth)
	for i := 0; i < list.Len() && c.err == nil; i++ {
		c.separate()
		c.single(field, list.Get(i), depth+1)
	}
	c.out = append(c.out, ']')
}

// entries writes a map in the order of its keys' text, so that a message always has the same JSON.
func (c *converter) entries(field protoreflect.FieldDescriptor, entries protoreflect.Map, depth int) {
	if !c.open('{', depth) {
		return
	}
	keys := make([]protoreflect.MapKey, 0, entries.Len())
	for key := range entries.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
	for _, key := range keys {
		c.key(key.String())
		c.single(field.MapValue(), entries.Get(key), depth+1)
	}
	c.out = append(c.out, '}')
}

func (c *converter) single(field protoreflect.FieldDescriptor, v protoreflect.Value, depth int) {
	if c.err != nil {
		return
	}
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		c.message(v.Message(), depth)
	case protoreflect.EnumKind:
		c.enum(field.Enum(), v.Enum())
	case protoreflect.BoolKind:
		c.out = strconv.AppendBool(c.out, v.Bool())
	case protoreflect.StringKind:
		c.out = rawjson.AppendString(c.out, v.String())
	case protoreflect.BytesKind:
		c.out = plain.AppendBytes(c.out, v.Bytes())
	case protoreflect.FloatKind:
		c.out = plain.AppendFloat(c.out, v.Float(), 32)
	case protoreflect.DoubleKind:
		c.out = plain.AppendFloat(c.out, v.Float(), 64)
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		c.out = strconv.AppendUint(c.out, v.Uint(), 10)
	default:
		c.out = strconv.AppendInt(c.out, v.Int(), 10)
	}
	c.checkSize()
}

func (c *converter) enum(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) {
	value := enum.Values().ByNumber(number)
	switch {
	case enum.FullName() == "google.protobuf.NullValue":
		c.out = append(c.out, "null"...)
	case value == nil:
		c.out = strconv.AppendInt(c.out, int64(number), 10)
	default:
		c.out = rawjson.AppendString(c.out, string(value.Name()))
	}
}

// message writes a message that is the value of a field. The well-known types are recognized by their
// files, which no schema can replace, so their fields are as expected.
func (c *converter) message(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	switch m.Descriptor().ParentFile().Path() {
	case "google/protobuf/wrappers.proto":
		c.single(fields.Get(0), m.Get(fields.Get(0)), depth)
	case "google/protobuf/struct.proto":
		c.dynamic(m, depth)
	case "google/protobuf/timestamp.proto", "google/protobuf/duration.proto", "google/protobuf/field_mask.proto":
		c.text(m, depth)
	case "google/protobuf/any.proto":
		c.packed(m, depth)
	default:
		if plain.IsDecimal(m.Descriptor()) {
			c.decimal(m.Get(fields.ByNumber(1)).Bytes(), m.Get(fields.ByNumber(3)).Int())
		} else {
			c.object(m, depth)
		}
	}
}

// dynamic writes a Struct, ListValue or Value.
func (c *converter) dynamic(m protoreflect.Message, depth int) {
	field := m.Descriptor().Fields().Get(0) // null_value for an empty Value
	if m.Descriptor().Name() == "Value" {
		field = cmp.Or(m.WhichOneof(field.ContainingOneof()), field)
	}
	c.field(field, m.Get(field), depth)
}

// text writes a type whose standard JSON form is a string. A value that has none keeps its fields.
func (c *converter) text(m protoreflect.Message, depth int) {
	text, err := protojson.Marshal(m.Interface())
	if err != nil {
		c.object(m, depth)
		return
	}
	c.out = append(c.out, text...)
}

// packed writes an Any. Its content stays base64 unless the schema or its imports define the type.
func (c *converter) packed(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	url, data := m.Get(fields.Get(0)).String(), m.Get(fields.Get(1)).Bytes()
	if !c.open('{', depth) {
		return
	}
	c.key("@type")
	c.out = rawjson.AppendString(c.out, url)
	found, _ := c.files.FindDescriptorByName(protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:]))
	message, isKnown := found.(protoreflect.MessageDescriptor)
	switch {
	case !isKnown:
		c.key("value")
		c.out = plain.AppendBytes(c.out, data)
	case message.ParentFile().Package() == "google.protobuf":
		c.key("value")
		c.message(c.unmarshal(message, data), depth+1)
	default:
		c.members(c.unmarshal(message, data), depth+1)
	}
	c.out = append(c.out, '}')
}

func (c *converter) decimal(unscaled []byte, scale int64) {
	out, err := decimal.Append(c.out, unscaled, scale)
	c.out = out
	c.fail(err)
}
