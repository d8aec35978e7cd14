// Package errtext shortens error messages. Except in CutEnd it keeps both ends, because PHP and JavaScript
// put the cause first, while Python tracebacks and wrapped Go errors put it last.
package errtext

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Ellipsis replaces the middle of a shortened text.
const Ellipsis = "…"

// Cut shortens text to at most maxBytes of valid UTF-8. Invalid bytes become question marks.
func Cut(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) > maxBytes && maxBytes >= minTracebackBytes && strings.Contains(text, "Traceback (most recent call last):\n") {
		return cutTraceback(text, maxBytes)
	}
	return cutMiddle(text, maxBytes)
}

func cutMiddle(text string, maxBytes int) string {
	if len(text) <= maxBytes {
		return text
	}
	keep := maxBytes - len(Ellipsis)
	if keep < 0 {
		return ""
	}
	head := strings.ToValidUTF8(text[:keep/2], "") // drops a split character
	return head + Ellipsis + strings.ToValidUTF8(text[len(text)-keep+len(head):], "")
}

// CutRunes is Cut with a positive limit in characters.
func CutRunes(text string, maxRunes int) string {
	text = strings.ToValidUTF8(text, "?")
	if utf8.RuneCountInString(text) <= maxRunes {
		return text
	}
	runes := []rune(text)
	return string(runes[:(maxRunes-1)/2]) + Ellipsis + string(runes[len(runes)-maxRunes/2:])
}

// The dashboard's errorSummary takes the same steps as Summary.
var (
	otherFrames = regexp.MustCompile(`\n(?:\s+at |#\d+ |Stack trace:|[ #\dat]*…).*`) // Cut may have split a frame
	// statement is the query and the row that PostgreSQL, SQLAlchemy and Laravel append to a message.
	statement = regexp.MustCompile(`(?s)\s*(?:\n\[SQL: |\nLINE \d+: |\nDETAIL: +Failing row |\n\(Background on this error| \((?:Connection: [^()]*, )?SQL: ).*`)
)

// Summary returns an error without its stack frames and its SQL statement, in at most maxRunes
// characters. A Python ExceptionGroup stands for its first exception.
func Summary(text string, maxRunes int) string {
	text = firstOfGroup(strings.TrimPrefix(strings.TrimSpace(text), Ellipsis+"\n"))
	text = pythonFrames.ReplaceAllString(text, "")
	text = statement.ReplaceAllString(text, "")
	return CutRunes(otherFrames.ReplaceAllString(text, ""), maxRunes)
}

// OneLine puts the lines of joined errors on one, and leaves out a line that repeats the one before it.
func OneLine(text string) string {
	lines := slices.Compact(strings.Split(text, "\n"))
	return strings.Join(lines, "; ")
}

// CutEnd truncates s to at most maxBytes at a rune boundary and replaces invalid UTF-8 with
// question marks.
func CutEnd(s string, maxBytes int) string {
	if len(s) > maxBytes {
		cut := max(maxBytes, 0)
		for cut > 0 && !utf8.RuneStart(s[cut]) {
			cut--
		}
		s = s[:cut]
	}
	return strings.ToValidUTF8(s, "?")
}

// maxError is the longest error text in a dead letter, in bytes.
const maxError = 4 << 10

// ForRecord shortens text to maxError bytes of valid UTF-8, keeping its start and end.
func ForRecord(text string) string {
	if !utf8.ValidString(text) {
		text = string([]rune(text))
	}
	return Cut(text, maxError)
}
