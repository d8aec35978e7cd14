package config

import (
	"bytes"

	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/base/yamldoc"
)

var fileStart = position{line: 1, column: 1}

// parse reads the file's only YAML document. It returns nil for an empty file and
// for one that cannot be parsed.
func (r *reader) parse(body []byte) (root ast.Node) {
	text, err := yamldoc.Normalize(bytes.Clone(body))
	if err == nil {
		r.yaml, err = yamldoc.Parse(text, yamlLimits)
	}
	r.report(err)
	if r.yaml == nil {
		return nil
	}
	return r.yaml.Root
}

// explainInvisible extends the errors whose line has a character that is hard to see.
func explainInvisible(errs Errors, body []byte) {
	lines := bytes.Split(body, []byte("\n"))
	for i, err := range errs {
		if err.Line < 1 || err.Line > len(lines) {
			continue
		}
		errs[i].Text += yamldoc.Hint(lines[err.Line-1], err.Text)
	}
}
