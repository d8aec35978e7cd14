package app

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Text from jobs and brokers must not control the terminal or reorder its output.

// OneLine cuts text to width characters for a table cell. Control characters become spaces,
// and bidirectional controls become visible escapes.
func OneLine(text string, width int) string {
	runes := []rune(text)
	if len(runes) > width {
		runes = append(runes[:width-1], '…')
	}
	var line strings.Builder
	for _, r := range runes {
		switch {
		case unicode.IsControl(r):
			line.WriteByte(' ')
		case rawjson.ControlsTerminal(r):
			fmt.Fprintf(&line, `\u%04x`, r)
		default:
			line.WriteRune(r)
		}
	}
	return line.String()
}

// ErrorLine is OneLine for an error. It shows the cause instead of stack frames.
func ErrorLine(text string, width int) string { return OneLine(errtext.Summary(text, width), width) }

// LinesOf keeps the line breaks of a value and treats each line as OneLine does.
func LinesOf(value any) string {
	lines := strings.Split(fmt.Sprint(value), "\n")
	for i, line := range lines {
		lines[i] = OneLine(line, math.MaxInt)
	}
	return strings.Join(lines, "\n")
}

// QuoteUnsafe returns an id as it is, or quoted if it has control characters.
func QuoteUnsafe(id string) string {
	if strings.ContainsFunc(id, rawjson.ControlsTerminal) {
		return strconv.Quote(id)
	}
	return id
}
