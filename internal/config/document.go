package config

import (
	"bytes"

	"github.com/goccy/go-yaml/ast"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/goconsumer/consumer/internal/yamldoc"
)

var fileStart = position{1, 1}

// document parses the file's only YAML document. It returns nil for an empty file and
// for one that cannot be parsed.
func (r *reader) document(body []byte) (root ast.Node) {
	text, err := yamldoc.Normalize(toUTF8(body))
	if err == nil {
		root, err = yamldoc.Parse(text, yamldoc.Limits{Depth: maxDepth, Keys: maxSiblings, Items: maxSiblings, Indicators: maxIndicators})
	}
	if err != nil {
		r.errorf(position{err.Line, err.Column}, "%s", err.Text)
	}
	return root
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
		line := bytes.TrimLeft(lines[err.Line-1], " ")
		switch {
		case bytes.HasPrefix(line, []byte("\t")):
			errs[i].Text += " (the line is indented with a tab; use spaces)"
		case bytes.ContainsAny(line, yamldoc.UnicodeSpaces):
			errs[i].Text += " (the line has a non-breaking or other Unicode space; use plain spaces)"
		}
	}
}
