package frame

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// The library's limits for tables and arrays.
const (
	maxDepth    = 32
	maxElements = 8192
)

// readable reports whether the library can parse the content of a table ('F') or an array
// ('A'). On the way it changes type 'L' to 'l'; RabbitMQ reads both as int64.
func readable(content []byte, kind byte, depth int) bool {
	if depth > maxDepth {
		return false
	}
	for count := 0; len(content) > 0; count++ {
		name, value := next(content, kind)
		if value == nil || count == maxElements || !valueReadable(value, depth) {
			return false
		}
		content = content[len(name)+len(value):]
	}
	return true
}

func valueReadable(value []byte, depth int) bool {
	switch value[0] {
	case 'L':
		value[0] = 'l'
	case 'F', 'A':
		return readable(value[5:], value[0], depth+1)
	}
	return true
}

// next splits off the first element: its name with the length byte (tables only) and its
// value with the type byte. value is nil if the element is malformed.
func next(content []byte, kind byte) (name, value []byte) {
	at := 0
	if kind == 'F' {
		at = 1 + int(content[0])
	}
	if at >= len(content) {
		return nil, nil
	}
	size := dataSize(content[at], content[at+1:])
	if size < 0 || at+1+size > len(content) {
		return nil, nil
	}
	return content[:at], content[at : at+1+size]
}

// dataSize returns the encoded size of a value of the given type, or -1.
func dataSize(kind byte, data []byte) int {
	switch kind {
	case 'V':
		return 0
	case 't', 'b', 'B':
		return 1
	case 's', 'u':
		return 2
	case 'I', 'i', 'f':
		return 4
	case 'D':
		return 5
	case 'l', 'L', 'd', 'T':
		return 8
	case 'S', 'x', 'F', 'A':
		return cmp.Or(longSize(data), -1)
	}
	return -1
}

// longSize returns the size of a length-prefixed value with its prefix, or 0 if data is
// too short.
func longSize(data []byte) int {
	if len(data) < 4 || int64(binary.BigEndian.Uint32(data)) > int64(len(data)-4) {
		return 0
	}
	return 4 + int(binary.BigEndian.Uint32(data))
}

// rebuild returns a readable table of at most room bytes. A table or array beyond the
// library's limits becomes a byte array, which has the same layout. If headers must go, the
// largest go first, and the short x- headers that carry due times and counts go last.
func rebuild(table []byte, room int) []byte {
	const shortHeader = 128
	var control, others [][]byte
	for len(table) > 0 {
		name, value := next(table, 'F')
		if value == nil {
			break
		}
		if !valueReadable(value, 0) {
			value[0] = 'x'
		}
		entry := table[:len(name)+len(value)]
		if bytes.HasPrefix(name[1:], []byte("x-")) && len(entry) <= shortHeader {
			control = append(control, entry)
		} else {
			others = append(others, entry)
		}
		table = table[len(entry):]
	}
	slices.SortStableFunc(others, func(a, b []byte) int { return len(a) - len(b) })
	var out []byte
	for i, entry := range append(control, others...) {
		if i < maxElements && len(out)+len(entry) <= room {
			out = append(out, entry...)
		}
	}
	return out
}
