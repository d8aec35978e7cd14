package yamldoc

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml/token"

	"github.com/goconsumer/consumer/internal/base/slicex"
)

const (
	maxKeyBytes = 1024
	// The parser stores the path of each node, so long keys cost memory for everything below them.
	maxPathBytes = 48 << 20
	// levelBytes is the length that one level adds to a path, besides its key.
	levelBytes = 8
)

// Limits of a file. All but the last two are checked before the parser runs, because its time and
// memory grow faster than its input.
type Limits struct {
	// Depth limits the nesting of mappings and lists.
	Depth int
	// Keys limits the keys of one block mapping.
	Keys int
	// Items limits the items of one block list. 0 means no limit.
	Items int
	// Indicators limits the characters that can start a token, and also the lines.
	Indicators int
	// Values limits the values after aliases are expanded.
	Values int
	// Bytes limits the total size of those values.
	Bytes int
}

// checkText estimates the number of tokens without allocating them.
func (l Limits) checkText(text []byte) *Error {
	indicators := 0
	for _, c := range text {
		if strings.IndexByte("[]{},:-?&*!#\"'|>%", c) >= 0 {
			indicators++
		}
	}
	var what string
	switch {
	case indicators > l.Indicators:
		what = "YAML syntax characters"
	case bytes.Count(text, []byte("\n")) > l.Indicators:
		what = "lines"
	default:
		return nil
	}
	return &Error{Line: 1, Column: 1, OverLimit: true, Text: fmt.Sprintf("has more than the limit of %d %s", l.Indicators, what)}
}

// block is an open mapping or list.
type block struct {
	column, keys, items int
	currentKeyBytes     int
}

func (l Limits) checkTokens(tokens token.Tokens) *Error {
	// blocks has the open indented collections, and flows those in brackets. The outermost comes first.
	var blocks, flows []block
	paths := 0
	for _, t := range tokens {
		isKey := t.NextType() == token.MappingValueType || t.Type == token.MappingKeyType
		switch {
		case t.Type == token.SequenceStartType || t.Type == token.MappingStartType:
			flows = append(flows, block{})
		case t.Type == token.SequenceEndType || t.Type == token.MappingEndType:
			flows = flows[:max(len(flows)-1, 0)]
		case isKey && len(keyOf(t)) > maxKeyBytes:
			return overLimit(t, "has a key longer than the limit of %d bytes", maxKeyBytes)
		case isKey && len(flows) > 0:
			flows[len(flows)-1].currentKeyBytes = len(keyOf(t))
		case len(flows) == 0 && (isKey || t.Type == token.SequenceEntryType):
			blocks = enter(blocks, t.Position.Column)
			if err := l.count(&blocks[len(blocks)-1], t, isKey); err != nil {
				return err
			}
		}
		if len(flows)+len(blocks) > l.Depth {
			return overLimit(t, "is nested deeper than the limit of %d levels", l.Depth)
		}
		paths += pathBytes(blocks) + pathBytes(flows)
		if paths > maxPathBytes {
			return overLimit(t, "has too many values below long or deeply nested keys: their paths exceed the limit of %d MiB", maxPathBytes>>20)
		}
	}
	return nil
}

// keyOf returns the text of a key, which follows its token if that is a question mark.
func keyOf(t *token.Token) string {
	if t.Type == token.MappingKeyType && t.Next != nil {
		return t.Next.Value
	}
	return t.Value
}

func pathBytes(levels []block) (n int) {
	return slicex.Sum(levels, func(level block) int { return levelBytes + level.currentKeyBytes })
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
		b.currentKeyBytes = len(keyOf(t))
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
