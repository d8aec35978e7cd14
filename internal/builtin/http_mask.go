package builtin

import (
	"net/url"
	"strings"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

const (
	// Shorter values say little about a person, and are often a word of the message or a status code.
	minMaskedText, minMaskedNumber = 3, 4
	// valueStart is the length by which a value is found, because a response may have only its start.
	valueStart = 16
)

// withoutValues masks the strings and numbers of payloads in a plainLine. Errors are logged, and many
// frameworks repeat the request in theirs.
func withoutValues(text string, payloads [][]byte) string {
	isMasked := make([]bool, len(text))
	lower := lowerASCII(text)
	for _, payload := range payloads {
		for value := range rawjson.Scalars(payload) {
			for _, spelling := range spellingsOf(value) {
				markValue(isMasked, lower, lowerASCII(spelling))
			}
		}
	}
	var masked strings.Builder
	for i := range len(text) {
		switch {
		case !isMasked[i]:
			masked.WriteByte(text[i])
		case i == 0 || !isMasked[i-1]:
			masked.WriteString(errtext.Placeholder)
		}
	}
	return masked.String()
}

// spellingsOf returns a JSON value as a plainLine would have it, by itself, in a JSON string and in a URL.
func spellingsOf(value []byte) []string {
	isNumber := value[0] == '-' || rawjson.IsDigit(value[0])
	if isNumber && len(value) >= minMaskedNumber {
		return []string{string(value)}
	}
	if value[0] != '"' {
		return nil
	}
	text := rawjson.Unquote(value)
	text = text[:min(len(text), maxBodyStart)]
	line := plainLine(text)
	if len(line) < minMaskedText {
		return nil
	}
	quoted := rawjson.AppendString(nil, text)
	return []string{line, plainLine(string(quoted[1 : len(quoted)-1])), url.QueryEscape(text), url.PathEscape(text)}
}

// lowerASCII keeps the position of every byte, unlike strings.ToLower.
func lowerASCII(text string) string { return string(appendLower(nil, []byte(text))) }

// markValue marks each place where a text has a value or the start of a long one, except inside another word.
func markValue(isMasked []bool, text, value string) {
	start := value[:min(len(value), valueStart)]
	for from := 0; ; from++ {
		skipped := strings.Index(text[from:], start)
		if skipped < 0 {
			return
		}
		from += skipped
		end := from
		for end < len(text) && end-from < len(value) && text[end] == value[end-from] {
			end++
		}
		isShort := len(value) < valueStart
		if isShort && (joinsWord(text, from) || joinsWord(text, end)) {
			continue
		}
		for i := from; i < end; i++ {
			isMasked[i] = true
		}
	}
}

// joinsWord reports whether there are ASCII letters or digits on both sides of a position. Other scripts may have no spaces.
func joinsWord(text string, at int) bool {
	isWord := func(c byte) bool { return rawjson.IsDigit(c) || ('a' <= c && c <= 'z') }
	return at > 0 && at < len(text) && isWord(text[at-1]) && isWord(text[at])
}
