package pgrecord

import (
	"bytes"
	"regexp"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// maxDepth is far below the depth at which the server's parser runs out of stack.
const maxDepth = 500

// escapePattern consumes each escape, so that an escaped backslash cannot start another one. The group
// has those that the server cannot turn into text: NUL, and half of a surrogate pair.
var escapePattern = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\u0000|\\ud[89a-f]..)|\\.`)

// readable returns JSON on which every operator of the server works. If that differs from value, it also
// returns value. Unreadable characters become U+FFFD, and any other unreadable value becomes null.
func readable(value []byte) (text string, exact []byte) {
	if len(value) == 0 {
		return "", nil
	}
	repaired := value
	if !rawjson.Valid(repaired) {
		repaired = bytes.ToValidUTF8(value, []byte("\uFFFD"))
		if !rawjson.Valid(repaired) {
			return "null", value
		}
	}
	if rawjson.DeeperThan(repaired, maxDepth) {
		return "null", value
	}
	if bytes.Contains(repaired, []byte(`\u0000`)) || bytes.Contains(repaired, []byte(`\ud`)) || bytes.Contains(repaired, []byte(`\uD`)) {
		repaired = replaceEscapes(repaired)
	}
	if bytes.Equal(repaired, value) {
		return string(value), nil
	}
	return string(repaired), value
}

// IsReadable reports whether a JSON column can hold a value as it is.
func IsReadable(value []byte) bool {
	_, exact := readable(value)
	return exact == nil
}

func replaceEscapes(value []byte) []byte {
	repaired := bytes.Clone(value)
	for _, match := range escapePattern.FindAllSubmatchIndex(value, -1) {
		unreadableAt := match[2]
		if unreadableAt >= 0 {
			copy(repaired[unreadableAt:], `\ufffd`)
		}
	}
	return repaired
}
