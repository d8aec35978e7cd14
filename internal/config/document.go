package config

import (
	"bytes"
	"errors"
	"regexp"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	fileStart = position{1, 1}
	lineBreak = regexp.MustCompile(`\r\n?`)
)

// document parses the file's only YAML document. It returns nil for an empty file and
// for one that cannot be parsed.
func (r *reader) document(body []byte) ast.Node {
	file := r.parse(lineBreak.ReplaceAll(toUTF8(body), []byte("\n")))
	if file == nil {
		return nil
	}
	var root ast.Node
	for _, doc := range file.Docs {
		if _, directive := doc.Body.(*ast.DirectiveNode); directive || doc.Body == nil {
			continue
		}
		if root != nil {
			r.errorf(positionOf(doc.Body), "a second YAML document begins here; the file must be a single one")
			break
		}
		root = doc.Body
	}
	return root
}

func (r *reader) parse(body []byte) *ast.File {
	for i, line := range bytes.Split(body, []byte("\n")) {
		if !utf8.Valid(line) {
			r.errorf(position{i + 1, 1}, "is not UTF-8; save the file as UTF-8")
			return nil
		}
	}
	if countIndicators(body) > maxIndicators {
		r.errorf(fileStart, "has more than the limit of %d YAML syntax characters", maxIndicators)
		return nil
	}
	tokens := lexer.Tokenize(string(body))
	if t, err := checkStructure(tokens); err != nil {
		r.errorf(position{t.Position.Line, t.Position.Column}, "%s", err)
		return nil
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	// The error's own text quotes the surrounding lines, which may hold secrets.
	if e, ok := errors.AsType[*yaml.SyntaxError](err); ok && e.Token != nil {
		r.errorf(position{e.Token.Position.Line, e.Token.Position.Column}, "is not valid YAML: %s", e.Message)
	} else if err != nil {
		r.errorf(fileStart, "is not valid YAML")
	}
	return file
}

// toUTF8 removes a byte order mark and decodes UTF-16, which PowerShell writes.
func toUTF8(body []byte) []byte {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), body)
	if err != nil {
		return body
	}
	return decoded
}

// explainInvisible extends the errors whose line has a character that only looks like a space.
func explainInvisible(errs Errors, body []byte) {
	lines := bytes.Split(toUTF8(body), []byte("\n"))
	for i, err := range errs {
		if err.Line < 1 || err.Line > len(lines) {
			continue
		}
		switch line := bytes.TrimLeft(lines[err.Line-1], " "); {
		case bytes.HasPrefix(line, []byte("\t")):
			errs[i].Text += " (the line is indented with a tab; use spaces)"
		case bytes.ContainsAny(line, "\u00a0\u200b\u3000"):
			errs[i].Text += " (the line has a non-breaking or other Unicode space; use plain spaces)"
		}
	}
}
