package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// The YAML parser's time and memory grow faster than its input, so these limits are checked
// before it runs.
const (
	maxYAMLBytes    = 4 << 20
	maxYAMLKeys     = 20_000 // of one block mapping
	maxYAMLKeyBytes = 1024
	maxYAMLDepth    = 100
)

// yamlToJSON converts a file's only YAML document.
func yamlToJSON(text []byte) ([]byte, error) {
	if len(text) > maxYAMLBytes {
		return nil, fmt.Errorf("YAML is limited to %d MiB; write a larger workflow as JSON", maxYAMLBytes>>20)
	}
	tokens := lexer.Tokenize(string(text))
	if err := checkYAMLTokens(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey()) // the converter refuses them
	// The error's own text quotes the surrounding lines, which may hold secrets.
	if syntax, ok := errors.AsType[*yaml.SyntaxError](err); ok && syntax.Token != nil {
		return nil, errorAt(syntax.Token, "invalid YAML: %s", strings.Replace(syntax.Message, "character '\t'", "a tab", 1))
	} else if err != nil {
		return nil, errors.New("invalid YAML")
	}
	var root ast.Node
	for _, document := range file.Docs {
		if _, directive := document.Body.(*ast.DirectiveNode); directive || document.Body == nil {
			continue
		}
		if root != nil {
			return nil, errorAt(document.Body.GetToken(), "a second YAML document begins; a file holds one workflow")
		}
		root = document.Body
	}
	if root == nil {
		return nil, errors.New("the file is empty")
	}
	converter := yamlConverter{anchors: map[string]yamlValue{}}
	value, err := converter.convert(root)
	return value.json, err
}

// checkYAMLTokens applies the limits, and refuses indentation that would become part of a key.
func checkYAMLTokens(tokens token.Tokens) error {
	type block struct{ column, keys int }
	var blocks []block // the open ones, outermost first
	flows := 0
	for _, t := range tokens {
		isKey := t.NextType() == token.MappingValueType || t.Type == token.MappingKeyType
		switch {
		case t.Type == token.SequenceStartType || t.Type == token.MappingStartType:
			flows++
		case t.Type == token.SequenceEndType || t.Type == token.MappingEndType:
			flows = max(flows-1, 0)
		case isKey && len(t.Value) > maxYAMLKeyBytes:
			return errorAt(t, "a key is longer than the limit of %d bytes", maxYAMLKeyBytes)
		case isKey && t.Type == token.StringType && strings.IndexAny(t.Value, "\u00a0\u200b\u3000") == 0:
			return errorAt(t, "the key starts with a Unicode space; indent with plain spaces")
		case flows == 0 && (isKey || t.Type == token.SequenceEntryType):
			for len(blocks) > 0 && blocks[len(blocks)-1].column > t.Position.Column {
				blocks = blocks[:len(blocks)-1]
			}
			if len(blocks) == 0 || blocks[len(blocks)-1].column < t.Position.Column {
				blocks = append(blocks, block{column: t.Position.Column})
			}
			if last := &blocks[len(blocks)-1]; isKey {
				if last.keys++; last.keys > maxYAMLKeys {
					return errorAt(t, "a YAML mapping is limited to %d keys; write a larger workflow as JSON", maxYAMLKeys)
				}
			}
		}
		if flows+len(blocks) > maxYAMLDepth {
			return errorAt(t, "the nesting is deeper than the limit of %d levels", maxYAMLDepth)
		}
	}
	return nil
}

func errorAt(t *token.Token, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", t.Position.Line, fmt.Sprintf(format, args...))
}
