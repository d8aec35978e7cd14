package protobuf

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// This file reads a JSON payload into a message. protojson alone would not do: an edited payload has the
// names of the producer's schema, and a field that the Go type names differently would be lost without
// notice. So each function also gets "before", the same part of the message before the edit, which may
// be empty.

// errType replaces the errors of protojson, which quote the payload.
var errType = errors.New("its value has the wrong type")

func isObject(value []byte) bool { return len(value) > 0 && value[0] == '{' }

func readObject(object []byte, m, before protoreflect.Message) error {
	if !isObject(object) && string(object) != "[]" { // PHP's empty object
		return errors.New("it is not a JSON object")
	}
	fields := m.Descriptor().Fields()
	named := map[protoreflect.FieldNumber]bool{}
	var unknown [][]byte
	for name, value := range rawjson.Members(object) {
		field := fields.ByName(protoreflect.Name(name))
		if field == nil {
			field = fields.ByJSONName(name)
		}
		if field == nil {
			unknown = append(unknown, value)
			continue
		}
		named[field.Number()] = true
		if err := readField(value, field, m, before); err != nil {
			return fmt.Errorf("field %s: %w", field.Name(), err)
		}
	}
	for i := range fields.Len() {
		field := fields.Get(i)
		mayBeRenamed := len(unknown) > 0 && !named[field.Number()] && before.Has(field)
		if !mayBeRenamed {
			continue
		}
		if err := restore(unknown, field, m, before); err != nil {
			return err
		}
	}
	return nil
}

// restore sets a field that the payload does not name, if one of its unknown members still has the value.
func restore(unknown [][]byte, field protoreflect.FieldDescriptor, m, before protoreflect.Message) error {
	hasValue := func(member []byte) bool {
		trial := m.New()
		return readField(member, field, trial, before) == nil && trial.Get(field).Equal(before.Get(field))
	}
	if !slices.ContainsFunc(unknown, hasValue) {
		return fmt.Errorf("the edit changed or removed field %s, which the payload may name differently: write it under this name, or as null", field.Name())
	}
	m.Set(field, before.Get(field))
	return nil
}

func readField(value []byte, field protoreflect.FieldDescriptor, m, before protoreflect.Message) error {
	switch {
	case rawjson.IsNull(value), field.IsMap() && string(value) == "[]": // PHP's empty object
		return nil
	case field.Message() == nil, field.IsMap() && field.MapValue().Message() == nil:
		return readScalars(value, field, m, before)
	case field.IsMap():
		return readMap(value, field.MapKey().Kind(), m.Mutable(field).Map(), before.Get(field).Map())
	case field.IsList():
		return readList(value, m.Mutable(field).List(), before.Get(field).List())
	}
	return readMessage(value, m.Mutable(field).Message(), before.Get(field).Message())
}

// readScalars reads a field that holds no message.
func readScalars(value []byte, field protoreflect.FieldDescriptor, m, before protoreflect.Message) error {
	parsed := m.New()
	err := parseStandard(fmt.Appendf(nil, `{%q:%s}`, field.TextName(), value), parsed)
	isEnumName := field.Enum() != nil && !field.IsList() && value[0] == '"'
	if err != nil {
		isNewerThanGoType := isEnumName && field.Enum().Values().ByNumber(before.Get(field).Enum()) == nil
		if !isNewerThanGoType {
			return err
		}
		// The Go type has no name for this enum value, so the original value stays.
		parsed = before
	}
	if parsed.Has(field) {
		m.Set(field, parsed.Get(field))
	}
	return nil
}

func parseStandard(value []byte, m protoreflect.Message) error {
	options := protojson.UnmarshalOptions{AllowPartial: true}
	if options.Unmarshal(value, m.Interface()) != nil {
		return errType
	}
	return nil
}

func readList(array []byte, list, before protoreflect.List) error {
	if array[0] != '[' {
		return errType
	}
	for value := range rawjson.Elements(array) {
		element := list.NewElement()
		earlier := element.Message().New()
		if list.Len() < before.Len() {
			earlier = before.Get(list.Len()).Message()
		}
		if err := readMessage(value, element.Message(), earlier); err != nil {
			return err
		}
		list.Append(element)
	}
	return nil
}

// readMap reads a map of messages.
func readMap(object []byte, keyKind protoreflect.Kind, entries, before protoreflect.Map) error {
	if !isObject(object) {
		return errType
	}
	for name, value := range rawjson.Members(object) {
		key, err := parseKey(name, keyKind)
		if err != nil {
			return errors.New("a key has the wrong type")
		}
		entry := entries.Mutable(key).Message()
		earlier := entry.New()
		if before.Has(key) {
			earlier = before.Get(key).Message()
		}
		if err := readMessage(value, entry, earlier); err != nil {
			return err
		}
	}
	return nil
}

func parseKey(text string, kind protoreflect.Kind) (protoreflect.MapKey, error) {
	switch kind {
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text).MapKey(), nil
	case protoreflect.BoolKind:
		return parseKeyAs[bool](text)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return parseKeyAs[int32](text)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return parseKeyAs[uint32](text)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return parseKeyAs[uint64](text)
	}
	return parseKeyAs[int64](text)
}

func parseKeyAs[T any](text string) (protoreflect.MapKey, error) {
	var key T
	err := json.Unmarshal([]byte(text), &key)
	return protoreflect.ValueOf(key).MapKey(), err
}

func readMessage(value []byte, m, before protoreflect.Message) error {
	switch m.Descriptor().ParentFile().Path() {
	case "google/protobuf/wrappers.proto", "google/protobuf/struct.proto", "google/protobuf/field_mask.proto":
		return parseStandard(value, m)
	case "google/protobuf/any.proto":
		return readAny(value, m)
	case "google/protobuf/timestamp.proto", "google/protobuf/duration.proto":
		return readTime(value, m)
	}
	if plain.IsDecimal(m.Descriptor()) && !isObject(value) {
		return readDecimal(rawjson.Text(value), m)
	}
	return readObject(value, m, before)
}

// readTime reads the standard form of a Timestamp or Duration, or the fields of one that is out of range.
func readTime(value []byte, m protoreflect.Message) error {
	var parts struct {
		Seconds int64
		Nanos   int32
	}
	if json.Unmarshal(value, &parts) != nil {
		return parseStandard(value, m)
	}
	fields := m.Descriptor().Fields()
	m.Set(fields.ByName("seconds"), protoreflect.ValueOfInt64(parts.Seconds))
	m.Set(fields.ByName("nanos"), protoreflect.ValueOfInt32(parts.Nanos))
	return nil
}

// readAny reads the standard form, or else the one with the content in base64.
func readAny(value []byte, m protoreflect.Message) error {
	if parseStandard(value, m) == nil {
		return nil
	}
	var packed struct {
		URL   string `json:"@type"`
		Value []byte `json:"value"`
	}
	if json.Unmarshal(value, &packed) != nil || packed.Value == nil {
		return errors.New("its content does not fit a type of this program")
	}
	fields := m.Descriptor().Fields()
	m.Set(fields.ByName("type_url"), protoreflect.ValueOfString(packed.URL))
	m.Set(fields.ByName("value"), protoreflect.ValueOfBytes(packed.Value))
	return nil
}

func readDecimal(text string, m protoreflect.Message) error {
	whole, fraction, _ := strings.Cut(text, ".")
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	if !ok {
		return errType
	}
	twosComplement := make([]byte, unscaled.BitLen()/8+1)
	if unscaled.Sign() < 0 {
		unscaled.Add(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*len(twosComplement))))
	}
	fields := m.Descriptor().Fields()
	m.Set(fields.ByNumber(1), protoreflect.ValueOfBytes(unscaled.FillBytes(twosComplement)))
	m.Set(fields.ByNumber(3), protoreflect.ValueOfInt32(int32(len(fraction))))
	return nil
}
