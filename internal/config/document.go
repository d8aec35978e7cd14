package config

import (
	"bytes"

	"github.com/goccy/go-yaml/ast"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/goconsumer/consumer/internal/base/yamldoc"
)

var fileStart = position{line: 1, column: 1}

// parse reads the file's only YAML document. It returns nil for an empty file and
// for one that cannot be parsed.
func (r *reader) parse(body []byte) (root ast.Node) {
	text, err := yamldoc.Normalize(bytes.Clone(toUTF8(body)))
	if err == nil {
		r.yaml, err = yamldoc.Parse(text, yamlLimits)
	}
	r.report(err)
	if r.yaml == nil {
		return nil
	}
	return r.yaml.Root
}

// toUTF8 removes a byte order mark and decodes UTF-16, which PowerShell writes.
func toUTF8(body []byte) []byte {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), body)
	if err != nil {
		return body
	}
	return decoded
}

// explainInvisible extends the errors whose line has a character that is hard to see.
func explainInvisible(errs Errors, body []byte) {
	lines := bytes.Split(toUTF8(body), []byte("\n"))
	for i, err := range errs {
		if err.Line < 1 || err.Line > len(lines) {
			continue
		}
		errs[i].Text += yamldoc.Hint(lines[err.Line-1], err.Text)
	}
}
