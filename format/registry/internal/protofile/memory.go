package protofile

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// Two bytes of data can be a message, which takes a hundred times as much memory once it is unmarshalled.
const (
	maxMemory     = 128 << 20
	messageMemory = 256
	valueMemory   = 32

	maxMessageDepth = 3 * bounds.MaxNesting // a level of a Struct takes three messages
)

var errTooManyValues = errors.New("the data has too many values")

// memoryFor estimates the bytes that unmarshalling data would keep. Malformed data is left to the
// unmarshaller, which stops at the same place.
func memoryFor(message protoreflect.MessageDescriptor, data []byte, depth int) int {
	memory := messageMemory
	for len(data) > 0 && depth <= maxMessageDepth && memory <= maxMemory {
		number, wireType, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			break
		}
		data = data[tagSize:]
		size := protowire.ConsumeFieldValue(number, wireType, data)
		if size < 0 {
			break
		}
		value := data[:size]
		data = data[size:]
		if wireType == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		field := message.Fields().ByNumber(number)
		if field == nil {
			continue
		}
		switch {
		case field.Message() != nil:
			memory += memoryFor(field.Message(), value, depth+1)
		case field.Kind() == protoreflect.StringKind, field.Kind() == protoreflect.BytesKind:
			memory += valueMemory + len(value)
		default:
			memory += valueMemory * packedCount(field.Kind(), value)
		}
	}
	return memory
}

// packedCount returns the number of numbers in data.
func packedCount(kind protoreflect.Kind, data []byte) (count int) {
	switch kind {
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return len(data) / 4
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return len(data) / 8
	}
	for _, b := range data {
		if b < 0x80 { // the last byte of a varint
			count++
		}
	}
	return count
}
