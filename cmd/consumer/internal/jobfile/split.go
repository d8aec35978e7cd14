package jobfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// recordSeparator precedes each value in the output of jq --seq.
const recordSeparator = 0x1e

// splitter cuts a stream into JSON objects without parsing them, so that one bad line
// does not hide the errors of later lines.
type splitter struct {
	in    *bufio.Reader
	limit int
	// line is the line of the next byte. The first line is 1.
	line int
	// arrayLine is the line on which the enclosing array starts, or 0 outside an array.
	arrayLine int
}

// next returns the next object and its first line, or io.EOF. Text that is not an object is
// returned up to the end of its line. After an error the splitter must not be used.
func (s *splitter) next() (text []byte, line int, err error) {
	for {
		c, err := s.in.ReadByte()
		if err == nil && isSeparator(c) {
			continue
		}
		inArray := s.arrayLine > 0
		switch {
		case err == io.EOF && inArray:
			return nil, s.arrayLine, errors.New("the array that starts here is not closed; is the file truncated?")
		case err != nil:
			return nil, s.line, err
		case c == '\n':
			s.line++
		case c == '[' && !inArray:
			s.arrayLine = s.line
		case c == ']' && inArray:
			s.arrayLine = 0
		case c == rawjson.BOM[0] && s.follows(rawjson.BOM[1:]):
			// Concatenated files have byte order marks in the middle, which textfile.NewReader leaves.
			_, _ = s.in.Discard(len(rawjson.BOM) - 1) // follows has buffered them
		default:
			line = s.line
			text, err = s.value(c)
			return text, line, err
		}
	}
}

// isSeparator reports whether c may stand between two values on one line.
func isSeparator(c byte) bool {
	return c == ' ' || c == '\t' || c == '\r' || c == ',' || c == recordSeparator
}

// value reads the rest of the value that starts with first.
func (s *splitter) value(first byte) ([]byte, error) {
	text := append(make([]byte, 0, 256), first)
	object := first == '{'
	depth := 1
	firstLine := s.line
	var quoted, escaped bool
	for depth > 0 {
		c, err := s.in.ReadByte()
		switch {
		case err == io.EOF:
			return text, nil
		case err != nil:
			return nil, err
		case len(text) >= s.limit:
			return nil, fmt.Errorf("the entry is longer than the limit of %d bytes", s.limit)
		case c == '\n':
			// A line that is cut short ends where the next one starts a new object.
			s.line++
			if !object || quoted || (s.line == firstLine+1 && s.follows(`{"`)) {
				return text, nil
			}
		case !object:
			if s.arrayLine > 0 && c == ']' {
				return text, s.in.UnreadByte()
			}
		case escaped:
			escaped = false
		case c == '"':
			quoted = !quoted
		case quoted:
			escaped = c == '\\'
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
		text = append(text, c)
	}
	return text, nil
}

func (s *splitter) follows(prefix string) bool {
	ahead, _ := s.in.Peek(len(prefix)) // the next read reports any error
	return string(ahead) == prefix
}
