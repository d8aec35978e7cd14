// Package decimal writes the decimals of Kafka Connect, Avro and Protobuf as exact JSON strings.
package decimal

import (
	"errors"
	"math/big"
	"strconv"
	"strings"
)

// ErrTooLong reports a decimal that [Append] refuses.
var ErrTooLong = errors.New("a decimal has too many digits")

// The limits of a decimal admit every NUMERIC value of PostgreSQL.
const (
	maxDecimalBytes = 64 << 10
	maxScale        = 1 << 17
)

// Append appends unscaled × 10^-scale as a string without an exponent. unscaled is a big-endian
// integer in two's complement.
func Append(dst, unscaled []byte, scale int64) ([]byte, error) {
	if len(unscaled) > maxDecimalBytes || scale > maxScale || scale < -maxScale {
		return dst, ErrTooLong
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
