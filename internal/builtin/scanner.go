package builtin

import (
	"bytes"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	maxMember = 1 << 20  // bytes kept of one member of a reply
	maxText   = 8 << 10  // bytes kept of a line for the log
	memberEnd = 32 << 10 // bytes kept of each end of a longer member; enough for maxError even if all is escaped
)

// scanner is an io.Writer that splits a handler's output into lines and reads those
// that are JSON objects. It splits an object into its top-level members as it
// streams by, so memory is bounded and an oversized or invalid member cannot hide
// the status.
type scanner struct {
	multiline bool        // an object may span lines
	bulk      bool        // the member "results" may have up to maxBulkResponse bytes
	emit      func(*line) // called for each non-blank line, which is valid during the call

	line      line
	state     scanState
	member    []byte
	truncated bool // member has lost its middle
	depth     int
	inString  bool
	escaped   bool
}

type scanState uint8

const (
	beforeLine scanState = iota
	inText
	inObject
	afterObject
)

func (s *scanner) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := s.copyPlain(rest)
		if n == 0 {
			s.step(rest[0])
			n = 1
		}
		rest = rest[n:]
	}
	return len(p), nil
}

// structural marks the bytes that can change the state inside an object.
var structural = [256]bool{'\n': true, '\\': true, '"': true, ',': true, '{': true, '}': true, '[': true, ']': true}

// copyPlain takes the leading bytes that step would only append, and returns their number.
func (s *scanner) copyPlain(p []byte) (n int) {
	if s.state != inObject || s.escaped {
		return 0
	}
	limit := min(len(p), 4*maxText-1-len(s.line.text), maxMember-1-len(s.member))
	for n < limit && !structural[p[n]] {
		n++
	}
	s.line.text = append(s.line.text, p[:n]...)
	s.member = append(s.member, p[:n]...)
	return n
}

func (s *scanner) step(c byte) {
	if c == '\n' && (s.state != inObject || s.inString || !s.multiline) {
		s.flush()
		return
	}
	s.line.text = append(s.line.text, c)
	if len(s.line.text) == 4*maxText {
		s.line.text = keepEnds(s.line.text, maxText)
	}
	if s.state == inObject {
		s.stepObject(c)
		return
	}
	if s.state == inText || c <= ' ' {
		return
	}
	if s.state == beforeLine && c == '{' {
		s.state = inObject
		s.depth = 1
		return
	}
	inByteOrderMark := s.state == beforeLine && strings.IndexByte(rawjson.BOM, c) >= 0
	if !inByteOrderMark {
		s.state = inText
	}
}

func (s *scanner) stepObject(c byte) {
	switch {
	case s.escaped:
		s.escaped = false
	case s.inString:
		s.escaped = c == '\\'
		s.inString = c != '"'
	case c == '\n':
		s.line.spansLines = true
	case c == '"':
		s.inString = true
	case c == '{' || c == '[':
		s.depth++
	case c == '}' || c == ']':
		s.depth--
	}
	switch {
	case s.depth == 0:
		s.state = afterObject
		s.endMember()
	case s.depth == 1 && c == ',' && !s.inString:
		s.endMember()
	default:
		s.member = append(s.member, c)
		if len(s.member) >= maxMember && !s.mayGrow() {
			s.member = keepEnds(s.member, memberEnd)
			s.truncated = true
		}
	}
}

func (s *scanner) mayGrow() bool {
	return s.bulk && len(s.member) < maxBulkResponse && bytes.HasPrefix(bytes.TrimLeft(s.member, " "), []byte(`"results"`))
}

func (s *scanner) endMember() {
	if key, value, ok := bytes.Cut(s.member, []byte(":")); ok {
		s.line.set(bytes.TrimSpace(key), bytes.TrimSpace(value), s.truncated)
	}
	s.member = s.member[:0]
	s.truncated = false
}

// flush ends the current line. Call it at the end of the output.
func (s *scanner) flush() {
	if s.state == beforeLine && len(s.line.text) == 0 {
		return
	}
	if s.state != beforeLine {
		s.endMember()
		s.line.isObject = s.state == afterObject
		s.emit(&s.line)
	}
	*s = scanner{multiline: s.multiline, bulk: s.bulk, emit: s.emit, member: s.member, line: line{text: s.line.text[:0]}}
}
