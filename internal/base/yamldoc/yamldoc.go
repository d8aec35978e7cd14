// Package yamldoc reads a YAML file that holds one document, within limits. Configs and workflows
// both use it, so the same text has the same meaning in both.
//
// The parser is goccy/go-yaml. go.yaml.in/yaml would need fewer limits, but it refuses "%YAML 1.2" and
// JSON with escaped surrogate pairs, and its v3 reports the wrong line for many syntax errors.
package yamldoc

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// Error is a fault at a position in the file. It never quotes the file, which may hold secrets.
type Error struct {
	Line, Column int
	Text         string
	OverLimit    bool // the file may be valid, but exceeds one of the Limits
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Text) }

// ErrorAt returns an Error at the position of a token.
func ErrorAt(t *token.Token, format string, args ...any) *Error {
	return &Error{Line: t.Position.Line, Column: t.Position.Column, Text: fmt.Sprintf(format, args...)}
}

// Normalize ends all lines with \n, and checks that they are UTF-8. It overwrites text.
func Normalize(text []byte) ([]byte, *Error) {
	text = unixLines(text)
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return nil, &Error{Line: number, Column: 1, Text: "is not UTF-8; save the file as UTF-8"}
		}
	}
	return text, nil
}

func unixLines(text []byte) []byte {
	out := text[:0]
	for {
		line, rest, found := bytes.Cut(text, []byte("\r"))
		out = append(out, line...)
		if !found {
			return out
		}
		text = bytes.TrimPrefix(rest, []byte("\n"))
		out = append(out, '\n')
	}
}

// Parse returns the only document of a normalized text. It
// accepts duplicate keys, so that the caller can report both positions. If there is a second
// document, the first is returned with the error.
func Parse(text []byte, limits Limits) (*Document, *Error) {
	if err := limits.checkText(text); err != nil {
		return nil, err
	}
	tokens := lexer.Tokenize(string(text))
	if err := limits.checkTokens(tokens); err != nil {
		return nil, err
	}
	if err := checkMistakes(tokens); err != nil {
		return nil, err
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return nil, syntaxError(err)
	}
	var root ast.Node
	for _, document := range file.Docs {
		_, isDirective := document.Body.(*ast.DirectiveNode)
		if isDirective || document.Body == nil {
			continue
		}
		if root != nil {
			return newDocument(root, limits), ErrorAt(FirstToken(document.Body), "a second YAML document begins here; the file must be a single one")
		}
		root = document.Body
	}
	return newDocument(root, limits), nil
}

// quotedText matches the part of the file that some of the parser's messages repeat.
var quotedText = regexp.MustCompile(`(?s):? ?".*"`)

// syntaxError drops the parser's own text, which quotes the surrounding lines.
func syntaxError(err error) *Error {
	syntax, ok := errors.AsType[*yaml.SyntaxError](err)
	if !ok || syntax.Token == nil {
		return &Error{Line: 1, Column: 1, Text: "is not valid YAML"}
	}
	message := strings.Replace(syntax.Message, "character '\t'", "a tab", 1)
	return ErrorAt(syntax.Token, "is not valid YAML: %s", quotedText.ReplaceAllString(message, ""))
}

// FirstToken returns the token at which a node begins. A block mapping's own token is the colon
// of its first pair.
func FirstToken(node ast.Node) *token.Token {
	switch n := node.(type) {
	case *ast.MappingNode:
		if len(n.Values) > 0 && !n.IsFlowStyle {
			return FirstToken(n.Values[0].Key)
		}
	case *ast.MappingValueNode:
		return FirstToken(n.Key)
	}
	return node.GetToken()
}

// ScalarText returns the text of a scalar of any type except null.
func ScalarText(node ast.Node) (string, bool) {
	switch n := node.(type) {
	case *ast.LiteralNode:
		return n.Value.Value, true
	case *ast.StringNode:
		return n.Value, true
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return n.GetToken().Value, true
	}
	return "", false
}

// textOf is ScalarText that includes null.
func textOf(node ast.Node) (string, bool) {
	if null, ok := node.(*ast.NullNode); ok {
		if null.Token.Type == token.ImplicitNullType {
			return "", true
		}
		return null.Token.Value, true
	}
	return ScalarText(node)
}

// isQuoted reports whether a scalar was written in quotes or as a block.
func isQuoted(node ast.Node) bool {
	_, isBlock := node.(*ast.LiteralNode)
	kind := node.GetToken().Type
	return isBlock || kind == token.SingleQuoteType || kind == token.DoubleQuoteType
}
