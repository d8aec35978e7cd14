package pgsql

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// quotedMark starts a stored text that is a quoted Go string.
const quotedMark = "\uFFFD"

// Text returns what to store for a string in a text column, which refuses NUL and invalid UTF-8. Nearly
// every string stays as it is. FromText reverses it.
func Text(s string) string {
	if utf8.ValidString(s) && strings.IndexByte(s, 0) < 0 && !strings.HasPrefix(s, quotedMark) {
		return s
	}
	return quotedMark + strconv.Quote(s)
}

// FromText returns the string for which Text has returned stored.
func FromText(stored string) string {
	quoted, marked := strings.CutPrefix(stored, quotedMark)
	if !marked {
		return stored
	}
	s, err := strconv.Unquote(quoted)
	if err != nil { // another program wrote it
		return stored
	}
	return s
}
