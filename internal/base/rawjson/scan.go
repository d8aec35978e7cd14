// Package rawjson scans and converts JSON without building a tree, so that callers can pass
// values through byte for byte. Its conversions accept the output of other languages.
package rawjson

import (
	"encoding/binary"
	"math/bits"
	"unicode/utf8"
)

// The scan functions take the whole text and a start index. They return the index after the
// token or, if ok is false, the index of the first invalid byte (len(b) for truncated input).
// They do not recurse: each nesting level costs one byte.

// SkipSpace returns the index of the first non-whitespace byte at or after i.
func SkipSpace(b []byte, i int) int {
	for i < len(b) && b[i] <= ' ' && (b[i] == ' ' || b[i] == '\n' || b[i] == '\r' || b[i] == '\t') {
		i++
	}
	return i
}

// scanString reads the string whose opening quote is b[i].
func scanString(b []byte, i int) (end int, escaped, ok bool) {
	i++
	for {
		i = skipPlain(b, i)
		if i == len(b) {
			return i, escaped, false
		}
		if b[i] == '"' {
			return i + 1, escaped, true
		}
		if b[i] != '\\' { // a control character
			return i, escaped, false
		}
		escaped = true
		i, ok = scanEscape(b, i+1)
		if !ok {
			return i, escaped, false
		}
		i++
	}
}

// skipPlain returns the index of the first quote, backslash or control character at or after
// i. It tests eight bytes at a time, because envelopes are mostly strings.
func skipPlain(b []byte, i int) int {
	const each, high = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(b); i += 8 {
		x := binary.LittleEndian.Uint64(b[i:])
		quote, slash := x^each*'"', x^each*'\\'
		// Each term sets the high bit of the matching bytes. A borrow can cause false
		// positives above the first match, but never below it.
		found := (quote-each)&^quote | (slash-each)&^slash | (x-each*' ')&^x
		found &= high
		if found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(b) && b[i] >= ' ' && b[i] != '"' && b[i] != '\\' {
		i++
	}
	return i
}

// scanEscape reads the escape after a backslash and returns the index of its last byte.
func scanEscape(b []byte, i int) (last int, ok bool) {
	if i == len(b) {
		return i, false
	}
	switch b[i] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i, true
	case 'u':
		for range 4 {
			i++
			if i == len(b) || !isHex(b[i]) {
				return i, false
			}
		}
		return i, true
	}
	return i, false
}

func isHex(c byte) bool {
	return IsDigit(c) || ('a' <= c && c <= 'f') || ('A' <= c && c <= 'F')
}

// IsDigit reports whether c is an ASCII digit.
func IsDigit(c byte) bool { return '0' <= c && c <= '9' }

// ScanNumber reads the number that begins at b[i].
func ScanNumber(b []byte, i int) (end int, ok bool) {
	if i < len(b) && b[i] == '-' {
		i++
	}
	if i < len(b) && b[i] == '0' {
		i++
	} else {
		i, ok = scanDigits(b, i)
		if !ok {
			return i, false
		}
	}
	if i < len(b) && b[i] == '.' {
		i, ok = scanDigits(b, i+1)
		if !ok {
			return i, false
		}
	}
	if i < len(b) && (b[i] == 'e' || b[i] == 'E') {
		i++
		if i < len(b) && (b[i] == '+' || b[i] == '-') {
			i++
		}
		i, ok = scanDigits(b, i)
		if !ok {
			return i, false
		}
	}
	return i, true
}

// scanDigits reads one or more digits.
func scanDigits(b []byte, i int) (end int, ok bool) {
	start := i
	for i < len(b) && IsDigit(b[i]) {
		i++
	}
	return i, i > start
}

func scanWord(b []byte, i int, word string) (end int, ok bool) {
	for k := range len(word) {
		if i == len(b) || b[i] != word[k] {
			return i, false
		}
		i++
	}
	return i, true
}

// scanScalar reads a string, number, boolean or null.
func scanScalar(b []byte, i int) (end int, ok bool) {
	switch b[i] {
	case '"':
		end, _, ok = scanString(b, i)
		return end, ok
	case 't':
		return scanWord(b, i, "true")
	case 'f':
		return scanWord(b, i, "false")
	case 'n':
		return scanWord(b, i, "null")
	}
	return ScanNumber(b, i)
}

// scanKey reads an object key and its colon, skipping whitespace before each.
func scanKey(b []byte, i int) (end int, ok bool) {
	i = SkipSpace(b, i)
	if i == len(b) || b[i] != '"' {
		return i, false
	}
	i, _, ok = scanString(b, i)
	if !ok {
		return i, false
	}
	i = SkipSpace(b, i)
	if i == len(b) || b[i] != ':' {
		return i, false
	}
	return i + 1, true
}

// ScanValue reads the value that begins at b[i].
func ScanValue(b []byte, i int) (end int, ok bool) {
	if i < len(b) && b[i] != '{' && b[i] != '[' {
		return scanScalar(b, i)
	}
	var levels [32]byte
	open := levels[:0] // stack of expected closing brackets
	for {
		i = SkipSpace(b, i)
		if i == len(b) {
			return i, false
		}
		opened := false
		if c := b[i]; c == '{' || c == '[' {
			// In ASCII, '}' is '{'+2 and ']' is '['+2.
			open = append(open, c+2)
			i = SkipSpace(b, i+1)
			opened = i == len(b) || b[i] != c+2
		} else {
			i, ok = scanScalar(b, i)
			if !ok {
				return i, false
			}
		}
		if opened {
			if open[len(open)-1] == '}' {
				i, ok = scanKey(b, i)
				if !ok {
					return i, false
				}
			}
			continue
		}
		i, open, ok = scanClosers(b, i, open)
		if !ok || len(open) == 0 {
			return i, ok
		}
	}
}

// scanClosers advances from the end of a value to the start of the next one, or to the end of
// the outermost container.
func scanClosers(b []byte, i int, open []byte) (next int, rest []byte, ok bool) {
	for len(open) > 0 {
		i = SkipSpace(b, i)
		if i == len(b) {
			return i, open, false
		}
		closer := open[len(open)-1]
		switch b[i] {
		case closer:
			open = open[:len(open)-1]
			i++
		case ',':
			if closer == '}' {
				i, ok = scanKey(b, i+1)
				return i, open, ok
			}
			return i + 1, open, true
		default:
			return i, open, false
		}
	}
	return i, open, true
}

// Valid reports whether b is exactly one JSON value in valid UTF-8.
func Valid(b []byte) bool {
	if !utf8.Valid(b) {
		return false
	}
	end, ok := ScanValue(b, SkipSpace(b, 0))
	return ok && SkipSpace(b, end) == len(b)
}
