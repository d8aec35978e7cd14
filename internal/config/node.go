package config

import (
	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/base/yamldoc"
)

// resolve strips anchors and tags and follows an alias.
func (r *reader) resolve(n ast.Node) yamldoc.Value {
	value, err := r.yaml.Resolve(n)
	r.report(err)
	return value
}

// report records an error of the YAML reader, if there is one. Too much expansion replaces all others.
func (r *reader) report(err *yamldoc.Error) {
	if err == nil || r.aborted {
		return
	}
	exhausted := r.yaml != nil && r.yaml.Exhausted()
	if exhausted {
		r.errs = nil
	}
	r.errorf(position{line: err.Line, column: err.Column}, "%s", err.Text)
	r.aborted = exhausted
}

func positionOf(n ast.Node) position {
	if n == nil {
		return fileStart
	}
	p := yamldoc.FirstToken(n).Position
	return position{line: p.Line, column: p.Column}
}
