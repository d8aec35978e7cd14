package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/goccy/go-yaml/token"
)

// The YAML parser's time and memory grow faster than its input, so these limits are
// checked before it runs.
const (
	maxFileSize   = 1 << 20 // bytes, as for a Kubernetes ConfigMap
	maxIndicators = 120_000 // characters that can start a YAML token
	maxDepth      = 32      // nested sections and lists
	maxKeyLength  = 1024    // bytes
	maxSiblings   = 2000    // keys of one block section
)

// Aliases can expand exponentially, so the reader counts its work.
const (
	maxExpandedValues = 200_000
	maxExpandedBytes  = 16 << 20
	maxErrors         = 200
)

// readLimited reads a file or pipe of at most maxFileSize bytes.
func readLimited(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	body, err := io.ReadAll(io.LimitReader(file, maxFileSize+1))
	if len(body) > maxFileSize {
		return nil, errors.New("larger than the limit of 1 MiB")
	}
	return body, err
}

// countIndicators estimates the number of tokens without allocating them.
func countIndicators(body []byte) int {
	n := 0
	for _, c := range body {
		if strings.IndexByte("[]{},:-?&*!#\"'|>%", c) >= 0 {
			n++
		}
	}
	return n
}

// blockLevel is an open block section or list.
type blockLevel struct{ column, keys int }

// checkStructure returns the first token that exceeds a limit, and the error.
func checkStructure(tokens token.Tokens) (*token.Token, error) {
	var blocks []blockLevel
	flows := 0
	for _, t := range tokens {
		isKey := t.NextType() == token.MappingValueType
		switch {
		case t.Type == token.SequenceStartType || t.Type == token.MappingStartType:
			flows++
		case t.Type == token.SequenceEndType || t.Type == token.MappingEndType:
			flows = max(0, flows-1)
		case isKey && len(t.Value) > maxKeyLength:
			return t, fmt.Errorf("has a key longer than the limit of %d bytes", maxKeyLength)
		case flows == 0 && (isKey || t.Type == token.SequenceEntryType || t.Type == token.MappingKeyType):
			blocks = enterBlock(blocks, t.Position.Column)
			if blocks[len(blocks)-1].keys > maxSiblings {
				return t, fmt.Errorf("has a section or list with more than the limit of %d entries", maxSiblings)
			}
		}
		if flows+len(blocks) > maxDepth {
			return t, errTooDeep
		}
	}
	return nil, nil
}

var errTooDeep = fmt.Errorf("is nested deeper than the limit of %d levels", maxDepth)

// enterBlock closes the levels that are indented further and counts a key at column.
func enterBlock(blocks []blockLevel, column int) []blockLevel {
	for len(blocks) > 0 && blocks[len(blocks)-1].column > column {
		blocks = blocks[:len(blocks)-1]
	}
	if len(blocks) == 0 || blocks[len(blocks)-1].column < column {
		blocks = append(blocks, blockLevel{column: column})
	}
	blocks[len(blocks)-1].keys++
	return blocks
}

// spend counts one expanded value of the given size and reports whether to go on.
func (r *reader) spend(at position, size int) bool {
	r.expandedValues++
	r.expandedBytes += size
	switch {
	case r.aborted:
		return false
	case r.expandedValues > maxExpandedValues || r.expandedBytes > maxExpandedBytes:
		r.errs = nil
		r.errorf(at, "aliases and merge keys expand beyond the limit of %d values or %d MiB", maxExpandedValues, maxExpandedBytes>>20)
		r.aborted = true
	case len(r.errs) >= maxErrors:
		r.errorf(at, "stopped at the limit of %d errors", maxErrors)
		r.aborted = true
	}
	return !r.aborted
}
