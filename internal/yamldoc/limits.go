package yamldoc

import (
	"fmt"
	"strings"

	"github.com/goccy/go-yaml/token"
)

const maxKeyBytes = 1024

// Limits are checked before the parser runs, because its time and memory grow faster than its input.
type Limits struct {
	Depth      int // nested mappings and lists
	Keys       int // of one block mapping
	Items      int // of one block list; 0 = no limit
	Indicators int // characters that can start a token; 0 = no limit
	// PlainIndentation refuses an unquoted key that starts with one of UnicodeSpaces. It suits files
	// whose keys are free text, where such indentation would go unnoticed.
	PlainIndentation bool
}

// checkText estimates the number of tokens without allocating them.
func (l Limits) checkText(text []byte) *Error {
	if l.Indicators == 0 {
		return nil
	}
	indicators := 0
	for _, c := range text {
		if strings.IndexByte("[]{},:-?&*!#\"'|>%", c) >= 0 {
			indicators++
		}
	}
	if indicators <= l.Indicators {
		return nil
	}
	return &Error{Line: 1, Column: 1, OverLimit: true, Text: fmt.Sprintf("has more than the limit of %d YAML syntax characters", l.Indicators)}
}

// block is an open block mapping or list.
type block struct{ column, keys, items int }

func (l Limits) checkTokens(tokens token.Tokens) *Error {
	var blocks []block // outermost first
	flows := 0         // open brackets and braces
	for _, t := range tokens {
		isKey := t.NextType() == token.MappingValueType || t.Type == token.MappingKeyType
		switch {
		case t.Type == token.SequenceStartType || t.Type == token.MappingStartType:
			flows++
		case t.Type == token.SequenceEndType || t.Type == token.MappingEndType:
			flows = max(flows-1, 0)
		case isKey && len(t.Value) > maxKeyBytes:
			return overLimit(t, "has a key longer than the limit of %d bytes", maxKeyBytes)
		case isKey && l.PlainIndentation && t.Type == token.StringType && strings.IndexAny(t.Value, UnicodeSpaces) == 0:
			return ErrorAt(t, "the key starts with a Unicode space; indent with plain spaces")
		case flows == 0 && (isKey || t.Type == token.SequenceEntryType):
			blocks = enter(blocks, t.Position.Column)
			if err := l.count(&blocks[len(blocks)-1], t, isKey); err != nil {
				return err
			}
		}
		if flows+len(blocks) > l.Depth {
			return overLimit(t, "is nested deeper than the limit of %d levels", l.Depth)
		}
	}
	return nil
}

// enter closes the blocks that are indented further than column, and opens one there if needed.
func enter(blocks []block, column int) []block {
	for len(blocks) > 0 && blocks[len(blocks)-1].column > column {
		blocks = blocks[:len(blocks)-1]
	}
	if len(blocks) == 0 || blocks[len(blocks)-1].column < column {
		blocks = append(blocks, block{column: column})
	}
	return blocks
}

// count adds a key or a list item to a block.
func (l Limits) count(b *block, t *token.Token, isKey bool) *Error {
	if isKey {
		b.keys++
	} else {
		b.items++
	}
	switch {
	case b.keys > l.Keys:
		return overLimit(t, "has a mapping with more than the limit of %d entries", l.Keys)
	case l.Items > 0 && b.items > l.Items:
		return overLimit(t, "has a list with more than the limit of %d entries", l.Items)
	}
	return nil
}

func overLimit(t *token.Token, format string, limit int) *Error {
	err := ErrorAt(t, format, limit)
	err.OverLimit = true
	return err
}
