package rawjson

import (
	"bufio"
	"io"
)

// MaxIndent is the deepest level that WriteIndented breaks into lines. Without a limit, the
// indentation of nested arrays grows with the square of their size.
const MaxIndent = 32

// WriteIndented writes valid, compact JSON as json.Indent would with two spaces, except that deeper
// values stay on one line. It does not hold the output in memory. json.Indent has no such limit, and
// buffers 162 MB for a payload of 18 kB that nests 9,000 arrays.
func WriteIndented(w io.Writer, compact []byte) error {
	out := bufio.NewWriter(w) // Flush returns the first error
	depth := 0
	breakLine := func(level int) {
		if depth > MaxIndent {
			return
		}
		_ = out.WriteByte('\n')
		for range level {
			_, _ = out.WriteString("  ")
		}
	}
	for i := 0; i < len(compact); {
		c, end := compact[i], i+1
		opens := c == '{' || c == '['
		switch {
		case c == '"':
			end, _, _ = scanString(compact, i)
		case opens && end < len(compact) && compact[end] == c+2: // empty; see ScanValue
			opens, end = false, end+1
		case c == '}' || c == ']':
			breakLine(depth - 1)
			depth--
		}
		_, _ = out.Write(compact[i:end])
		switch {
		case opens:
			depth++
			breakLine(depth)
		case c == ',':
			breakLine(depth)
		case c == ':' && depth <= MaxIndent:
			_ = out.WriteByte(' ')
		}
		i = end
	}
	return out.Flush()
}
