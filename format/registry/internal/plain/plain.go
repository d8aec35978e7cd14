// Package plain holds the JSON forms and the limits that the Avro and Protobuf converters share.
package plain

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/goconsumer/consumer/core"
)

var (
	// ErrTooDeep reports JSON of more than [core.MaxNesting] levels.
	ErrTooDeep = fmt.Errorf("the data is nested more than %d levels deep", core.MaxNesting)
	// ErrTooLarge reports JSON of more than [Limit] bytes.
	ErrTooLarge = errors.New("the data expands to too much JSON")
	// ErrDecimal reports a decimal that [AppendDecimal] refuses.
	ErrDecimal = errors.New("a decimal has too many digits")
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
func UUID(id [16]byte) string {
	digits := hex.EncodeToString(id[:])
	return digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
}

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
	case size >= 1e15 || 0 < size && size < 1e-6: // parsers take a long run of digits for an exact integer
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

// The limits of a decimal admit every NUMERIC value of PostgreSQL.
const (
	maxDecimalBytes = 64 << 10
	maxScale        = 1 << 17
)

// AppendDecimal appends unscaled × 10^-scale as a string without an exponent. unscaled is a big-endian
// integer in two's complement.
func AppendDecimal(dst, unscaled []byte, scale int64) ([]byte, error) {
	if len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return dst, ErrDecimal
	}
	digits := appendInteger(make([]byte, 0, 24), unscaled)
	dst = append(dst, '"')
	if digits[0] == '-' {
		dst = append(dst, '-')
		digits = digits[1:]
	}
	whole := len(digits) - int(scale)
	switch {
	case scale <= 0 && digits[0] == '0':
		dst = append(dst, '0')
	case scale <= 0:
		dst = append(dst, digits...)
		dst = append(dst, strings.Repeat("0", int(-scale))...)
	case whole <= 0:
		dst = append(dst, "0."...)
		dst = append(dst, strings.Repeat("0", -whole)...)
		dst = append(dst, digits...)
	default:
		dst = append(dst, digits[:whole]...)
		dst = append(dst, '.')
		dst = append(dst, digits[whole:]...)
	}
	return append(dst, '"'), nil
}

func appendInteger(dst, twosComplement []byte) []byte {
	isNegative := len(twosComplement) > 0 && twosComplement[0] >= 0x80
	if len(twosComplement) > 8 {
		n := new(big.Int).SetBytes(twosComplement)
		if isNegative {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(twosComplement))))
		}
		return n.Append(dst, 10)
	}
	var n int64
	if isNegative {
		n = -1
	}
	for _, b := range twosComplement {
		n = n<<8 | int64(b)
	}
	return strconv.AppendInt(dst, n, 10)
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
