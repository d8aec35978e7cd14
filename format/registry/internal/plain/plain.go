// Package plain holds the JSON forms and the limits that the Avro and Protobuf converters share.
package plain

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"uuid"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

var (
	// ErrTooDeep reports JSON of more than [bounds.MaxNesting] levels.
	ErrTooDeep = fmt.Errorf("the data is nested more than %d levels deep", bounds.MaxNesting)
	// ErrTooLarge reports JSON of more than [Limit] bytes.
	ErrTooLarge = errors.New("the data expands to too much JSON")
)

// Limit returns the most JSON that size bytes of data may become. Field names and default values take
// no room in the data, so the ratio is generous.
func Limit(size int) int { return min(4<<20+32*size, 64<<20+4*size) }

// AppendBytes appends data as a base64 string.
func AppendBytes(dst, data []byte) []byte {
	dst = base64.StdEncoding.AppendEncode(append(dst, '"'), data)
	return append(dst, '"')
}

// UUID returns the usual text form of id.
func UUID(id [16]byte) string { return uuid.UUID(id).String() }

// AppendFloat appends the shortest number that reads back as f, which has 32 or 64 bits. JSON has no
// numbers for NaN and the infinities, so they become strings.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	size := math.Abs(f)
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case size >= 1e15 || (0 < size && size < 1e-6): // parsers take a long run of digits for an exact integer
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// IsDecimal recognizes Confluent's Protobuf type for decimals. Field 1 is the unscaled value, and field 3
// the scale.
func IsDecimal(message protoreflect.MessageDescriptor) bool {
	has := func(number protoreflect.FieldNumber, kind protoreflect.Kind) bool {
		field := message.Fields().ByNumber(number)
		return field != nil && field.Kind() == kind && !field.IsList()
	}
	return message.FullName() == "confluent.type.Decimal" && has(1, protoreflect.BytesKind) && has(3, protoreflect.Int32Kind)
}
