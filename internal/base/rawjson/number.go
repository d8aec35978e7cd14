package rawjson

import (
	"math"
	"strconv"
)

// Int converts a JSON value like PHP's (int) cast, but saturates on overflow. Fractions are
// truncated, a string yields its numeric prefix, and booleans are 0 and 1. present is false
// for null, arrays and objects.
func Int(value []byte) (n int64, present bool) {
	if n, plain := PlainInt(value); plain {
		return n, true
	}
	switch value[0] {
	case 'n', '[', '{':
		return 0, false
	case 't':
		return 1, true
	case 'f':
		return 0, true
	case '"':
		return leadingInt(Unquote(value)), true
	}
	return leadingInt(string(value)), true
}

// PlainInt is the fast path of Int for a value that consists only of digits.
func PlainInt(value []byte) (n int64, plain bool) {
	if len(value) > 18 { // could overflow
		return 0, false
	}
	for _, c := range value {
		if !IsDigit(c) {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, true
}

// leadingInt parses the numeric prefix of text: whitespace, sign, digits, fraction and
// exponent, each optional. It returns 0 if there is none.
func leadingInt(text string) int64 {
	start := 0
	for start < len(text) && (text[start] == ' ' || ('\t' <= text[start] && text[start] <= '\r')) {
		start++
	}
	i := start
	if i < len(text) && (text[i] == '+' || text[i] == '-') {
		i++
	}
	whole := digitsEnd(text, i)
	end := whole
	if end < len(text) && text[end] == '.' {
		end = digitsEnd(text, end+1)
	}
	if whole == i && end <= whole+1 {
		return 0 // no digits on either side of the point
	}
	if end < len(text) && (text[end] == 'e' || text[end] == 'E') {
		exponent := end + 1
		if exponent < len(text) && (text[exponent] == '+' || text[exponent] == '-') {
			exponent++
		}
		if after := digitsEnd(text, exponent); after > exponent {
			end = after
		}
	}
	if end == whole {
		n, _ := strconv.ParseInt(text[start:end], 10, 64) // saturates on overflow
		return n
	}
	f, _ := strconv.ParseFloat(text[start:end], 64) // ±Inf when out of range
	return Saturate(f)
}

func digitsEnd(text string, i int) int {
	for i < len(text) && IsDigit(text[i]) {
		i++
	}
	return i
}

// Saturate truncates f and clamps it to the range of int64.
func Saturate(f float64) int64 {
	switch {
	case f >= math.MaxInt64:
		return math.MaxInt64
	case f <= math.MinInt64:
		return math.MinInt64
	}
	return int64(f)
}

// Count is Int clamped to [1, 2³¹−1], the range of attempt counts.
func Count(value []byte) (n int, present bool) {
	n64, present := Int(value)
	return int(min(max(n64, 1), math.MaxInt32)), present
}

// Float parses a JSON number. It returns 0 for other values and ±Inf on overflow.
func Float(value []byte) float64 {
	if value[0] != '-' && !IsDigit(value[0]) {
		return 0
	}
	f, _ := strconv.ParseFloat(string(value), 64)
	return f
}
