package config

import (
	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/yamldoc"
)

// anchors maps the anchors of a file to their values.
type anchors map[string]ast.Node

// Visit implements ast.Visitor.
func (a anchors) Visit(n ast.Node) ast.Visitor {
	if anchor, ok := n.(*ast.AnchorNode); ok {
		a[anchor.Name.GetToken().Value] = anchor.Value
	}
	return a
}

// resolve strips anchors and tags and follows an alias.
func (r *reader) resolve(n ast.Node) ast.Node {
	switch v := n.(type) {
	case *ast.AnchorNode:
		return r.resolve(v.Value)
	case *ast.TagNode:
		return r.resolve(v.Value)
	case *ast.AliasNode:
		if target := r.anchors[v.Value.GetToken().Value]; target != nil {
			return target
		}
		r.errorf(positionOf(n), "the alias *%s has no anchor", v.Value.GetToken().Value)
	}
	return n
}

func positionOf(n ast.Node) position {
	if n == nil {
		return fileStart
	}
	p := yamldoc.FirstToken(n).Position
	return position{p.Line, p.Column}
}

// pairs lists the pairs of a mapping, followed by those that its merge keys (<<) add.
// It returns false if n is not a mapping.
func (r *reader) pairs(n ast.Node, depth int) ([]*ast.MappingValueNode, bool) {
	if depth > maxDepth { // an anchor may merge itself
		r.errorf(positionOf(n), "a merge key %s", errTooDeep)
		return nil, false
	}
	var all []*ast.MappingValueNode
	switch v := n.(type) {
	case *ast.NullNode:
	case *ast.MappingNode:
		all = v.Values
	case *ast.MappingValueNode:
		all = []*ast.MappingValueNode{v}
	default:
		return nil, false
	}
	var own, merged []*ast.MappingValueNode
	seen := map[string]bool{}
	for _, pair := range all {
		if !r.spend(positionOf(pair), len(keyOf(pair))) {
			return nil, false
		}
		if _, isMerge := pair.Key.(*ast.MergeKeyNode); !isMerge {
			own, seen[keyOf(pair)] = append(own, pair), true
			continue
		}
		for _, source := range r.mergeSources(pair) {
			more, ok := r.pairs(r.resolve(source), depth+1)
			if !ok || !r.spend(positionOf(pair), 0) {
				return nil, false
			}
			merged = append(merged, more...)
		}
	}
	for _, pair := range merged { // the first source of a key wins
		if !seen[keyOf(pair)] {
			own, seen[keyOf(pair)] = append(own, pair), true
		}
	}
	return own, true
}

func (r *reader) mergeSources(merge *ast.MappingValueNode) []ast.Node {
	source := r.resolve(merge.Value)
	if list, ok := source.(*ast.SequenceNode); ok {
		return list.Values
	}
	return []ast.Node{source}
}

func keyOf(pair *ast.MappingValueNode) string { return pair.Key.GetToken().Value }
