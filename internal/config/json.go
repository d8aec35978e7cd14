package config

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/yamldoc"
)

var errNotJSON = errors.New("cannot be written as JSON")

// toJSON encodes any YAML value. Keys keep their order and numbers keep their digits.
func (r *reader) toJSON(n ast.Node, depth int) (string, error) {
	n = r.resolve(n)
	text, isScalar := yamldoc.ScalarText(n)
	if depth > maxDepth || !r.spend(positionOf(n), len(text)) {
		return "", errTooDeep
	}
	switch v := n.(type) {
	case *ast.NullNode:
		return "null", nil
	case *ast.BoolNode:
		return strings.ToLower(text), nil
	case *ast.SequenceNode:
		return r.arrayToJSON(v, depth)
	}
	if !isScalar {
		return r.objectToJSON(n, depth)
	}
	if !yamldoc.IsQuoted(n) && json.Valid([]byte(text)) { // a number
		return text, nil
	}
	text, err := r.expand(text)
	return string(yamldoc.JSONString(text)), err
}

func (r *reader) arrayToJSON(n *ast.SequenceNode, depth int) (string, error) {
	items := make([]string, len(n.Values))
	for i, item := range n.Values {
		var err error
		if items[i], err = r.toJSON(item, depth+1); err != nil {
			return "", err
		}
	}
	return "[" + strings.Join(items, ",") + "]", nil
}

func (r *reader) objectToJSON(n ast.Node, depth int) (string, error) {
	pairs, ok := r.pairs(n, 0)
	if !ok {
		return "", errNotJSON
	}
	members := make([]string, len(pairs))
	for i, pair := range pairs {
		value, err := r.toJSON(pair.Value, depth+1)
		if err != nil {
			return "", err
		}
		members[i] = string(yamldoc.JSONString(keyOf(pair))) + ":" + value
	}
	return "{" + strings.Join(members, ",") + "}", nil
}
