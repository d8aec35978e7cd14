package yamldoc

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml/token"
)

// unicodeSpaces look like spaces, but YAML reads them as part of a key or value.
const unicodeSpaces = "\u00a0\u2007\u200b\u202f\u3000"

const (
	unicodeSpaceAdvice = "a non-breaking or other Unicode space; use plain spaces"
	commentAdvice      = "a comment must start with #"
)

var (
	spacedKey = regexp.MustCompile(`^-?[` + unicodeSpaces + `]|[` + unicodeSpaces + `]$`)
	// spacedEntry matches a plain scalar that was meant as a key with its value, or as a list item.
	spacedEntry    = regexp.MustCompile(`(^-|:)[` + unicodeSpaces + `]`)
	foreignComment = regexp.MustCompile(`^(//|/\*)(\s|\*)`)
)

// checkMistakes refuses what YAML would read differently from how it looks. The parser would accept
// it, or report a later line.
func checkMistakes(tokens token.Tokens) *Error {
	for _, t := range tokens {
		if t.Type != token.StringType {
			continue
		}
		if followsColonWithUnicodeSpace(t) {
			return ErrorAt(t, "the key is next to %s", unicodeSpaceAdvice)
		}
		if isCertainlyValue(t) {
			continue
		}
		isKey := t.NextType() == token.MappingValueType
		switch {
		case spacedEntry.MatchString(t.Value), isKey && spacedKey.MatchString(t.Value):
			return ErrorAt(t, "the key is next to %s", unicodeSpaceAdvice)
		case foreignComment.MatchString(t.Value):
			return ErrorAt(t, "%s, not with %s", commentAdvice, t.Value[:2])
		}
	}
	return nil
}

// followsColonWithUnicodeSpace finds the mistake between braces, where a colon needs no space after it.
func followsColonWithUnicodeSpace(t *token.Token) bool {
	return t.PreviousType() == token.MappingValueType && strings.IndexAny(t.Origin, unicodeSpaces) == 0
}

// isCertainlyValue reports whether a scalar is the text of a block, or follows its key on the same line.
func isCertainlyValue(t *token.Token) bool {
	before := t.Prev
	for before != nil && before.Type == token.CommentType {
		before = before.Prev
	}
	switch {
	case before == nil:
		return false
	case before.Type == token.LiteralType, before.Type == token.FoldedType:
		return true
	}
	return before.Type == token.MappingValueType && before.Position.Line == t.Position.Line
}

// Hint returns an addition to an error about a line that has a character which is hard to see, or "".
func Hint(line []byte, errorText string) string {
	line = bytes.TrimLeft(line, " ")
	switch {
	case strings.Contains(errorText, unicodeSpaceAdvice), strings.Contains(errorText, commentAdvice):
		return ""
	case bytes.HasPrefix(line, []byte("\t")):
		return " (the line is indented with a tab; use spaces)"
	case bytes.ContainsAny(line, unicodeSpaces):
		return " (the line has " + unicodeSpaceAdvice + ")"
	case bytes.HasPrefix(line, []byte("//")):
		return " (" + commentAdvice + ")"
	}
	return ""
}
