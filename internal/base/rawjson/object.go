package rawjson

import (
	"bytes"
	"encoding/json"
)

// Object iterates over the members of a JSON object and validates its syntax.
type Object struct {
	b     []byte
	pos   int
	begun bool
	ok    bool
}

// Span is a byte range in a JSON text. The zero Span is an absent value.
type Span struct{ Start, End int }

// Of returns the span's bytes in b, with no spare capacity.
func (s Span) Of(b []byte) []byte { return b[s.Start:s.End:s.End] }

// Len returns the span's length in bytes.
func (s Span) Len() int { return s.End - s.Start }

// Absent reports whether s is the zero Span.
func (s Span) Absent() bool { return s.End == 0 }

// Member locates a key, including its quotes, and its value.
type Member struct {
	Key, Value Span
	escaped    bool // key has escapes
}

// OpenObject returns an iterator for the object whose opening brace is b[at].
func OpenObject(b []byte, at int) Object { return Object{b: b, pos: at + 1} }

// End returns the index after the object or, if ok is false, of the first invalid byte.
// Call it after Next has returned false.
func (o *Object) End() (end int, ok bool) { return o.pos, o.ok }

// Next reads the next member into m. It returns false at the end or on a syntax error.
func (o *Object) Next(m *Member) bool {
	b, i := o.b, SkipSpace(o.b, o.pos)
	o.pos = i
	if i < len(b) && b[i] == '}' {
		o.pos = i + 1
		o.ok = true
		return false
	}
	if o.begun {
		if i == len(b) || b[i] != ',' {
			return false
		}
		i = SkipSpace(b, i+1)
	}
	o.begun = true
	o.pos = i
	if i == len(b) || b[i] != '"' {
		return false
	}
	var ok bool
	m.Key.Start = i
	i, m.escaped, ok = scanString(b, i)
	if !ok {
		o.pos = i
		return false
	}
	m.Key.End = i
	i = SkipSpace(b, i)
	o.pos = i
	if i == len(b) || b[i] != ':' {
		return false
	}
	m.Value.Start = SkipSpace(b, i+1)
	o.pos, ok = ScanValue(b, m.Value.Start)
	m.Value.End = o.pos
	return ok
}

// Name returns the unquoted key. It aliases b unless the key contains escapes.
func (m *Member) Name(b []byte) []byte {
	if m.escaped {
		return []byte(Unquote(m.Key.Of(b)))
	}
	return b[m.Key.Start+1 : m.Key.End-1]
}

// Unquote decodes a valid JSON string. An unpaired surrogate becomes U+FFFD.
func Unquote(quoted []byte) string {
	inner := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(inner, '\\') >= 0 {
		var text string
		_ = json.Unmarshal(quoted, &text) // cannot fail: the string was scanned
		return text
	}
	return string(inner)
}
