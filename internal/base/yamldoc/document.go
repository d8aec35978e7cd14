package yamldoc

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/goccy/go-yaml/ast"
)

// Document follows the aliases, tags and merge keys of a parsed file. The library's decoder expands aliases
// without a limit, ignores unknown tags, and lets a merge key override the entries before it.
type Document struct {
	Root ast.Node // nil if the file is empty

	limits Limits
	// values and bytes count what has been expanded so far.
	values, bytes int
	anchors       map[string]ast.Node
	targets       map[*ast.AliasNode]ast.Node
}

func newDocument(root ast.Node, limits Limits) *Document {
	d := &Document{Root: root, limits: limits, anchors: map[string]ast.Node{}, targets: map[*ast.AliasNode]ast.Node{}}
	if root != nil {
		ast.Walk(linker{d}, root)
	}
	return d
}

// linker gives each alias the last anchor of its name before it.
type linker struct{ *Document }

func (l linker) Visit(node ast.Node) ast.Visitor {
	switch n := node.(type) {
	case *ast.AnchorNode:
		l.anchors[n.Name.GetToken().Value] = n.Value
	case *ast.AliasNode:
		l.targets[n] = l.anchors[n.Value.GetToken().Value]
	}
	return l
}

// IgnoredKeys is the pattern of IsIgnored.
const IgnoredKeys = `^(x-|\.|\$schema$)`

var ignoredKey = regexp.MustCompile(IgnoredKeys)

// IsIgnored reports whether a top-level key only holds anchors or a hint for editors.
func IsIgnored(key string) bool { return ignoredKey.MatchString(key) }

// Value is a node without its anchor and tag.
type Value struct {
	ast.Node
	// IsString says that a scalar is text even if it looks like a number, a boolean or null.
	IsString bool
}

var knownTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq", "!!timestamp"}

// Resolve strips anchors and tags and follows aliases. With an error it returns the node at which it stopped.
func (d *Document) Resolve(node ast.Node) (Value, *Error) {
	tag := ""
	for range d.limits.Depth { // an anchor may stand before its own alias
		switch n := node.(type) {
		case *ast.AnchorNode:
			node = n.Value
		case *ast.TagNode:
			tag, node = n.Start.Value, n.Value
			if !slices.Contains(knownTags, tag) {
				return Value{Node: node}, ErrorAt(n.Start, "tags are not supported; put a value that starts with ! in quotes")
			}
		case *ast.AliasNode:
			name := n.Value.GetToken().Value
			target := d.targets[n]
			if target == nil {
				target = d.anchors[name]
			}
			if target == nil {
				return Value{Node: n}, ErrorAt(n.Start, "an alias has no anchor; define it with &, or put a value that starts with * in quotes")
			}
			node = target
		default:
			return Value{Node: node, IsString: tag == "!!str" || (tag == "" && isQuoted(node))}, nil
		}
	}
	return Value{Node: node}, d.tooDeep(node, "an alias ")
}

// Spend counts one expanded value of the given size. Aliases can expand exponentially, so every
// reader counts its work. After one error, all later calls fail.
func (d *Document) Spend(line, column, size int) *Error {
	d.values++
	d.bytes += size
	if !d.Exhausted() {
		return nil
	}
	text := fmt.Sprintf("aliases and merge keys expand beyond the limit of %d values or %d MiB", d.limits.Values, d.limits.Bytes>>20)
	return &Error{Line: line, Column: column, Text: text}
}

func (d *Document) spendOn(node ast.Node, size int) *Error {
	at := FirstToken(node).Position
	return d.Spend(at.Line, at.Column, size)
}

// Exhausted reports whether Spend has failed.
func (d *Document) Exhausted() bool { return d.values > d.limits.Values || d.bytes > d.limits.Bytes }

func (d *Document) tooDeep(node ast.Node, subject string) *Error {
	return errorOn(node, "%sis nested deeper than the limit of %d levels", subject, d.limits.Depth)
}

func errorOn(node ast.Node, format string, args ...any) *Error {
	return ErrorAt(FirstToken(node), format, args...)
}

// IsMapping reports whether Pairs accepts a resolved node. Null counts as an empty mapping.
func IsMapping(node ast.Node) bool {
	switch node.(type) {
	case *ast.NullNode, *ast.MappingNode, *ast.MappingValueNode:
		return true
	}
	return false
}

// Pair is an entry of a mapping.
type Pair struct {
	Name       string
	Key, Value ast.Node
}

// Pairs lists the entries of a mapping, followed by those that its merge keys (<<) add. It keeps
// the mapping's own duplicates.
func (d *Document) Pairs(mapping ast.Node) ([]Pair, *Error) { return d.pairs(mapping, 0) }

func (d *Document) pairs(mapping ast.Node, depth int) ([]Pair, *Error) {
	if depth > d.limits.Depth { // an anchor may merge itself
		return nil, d.tooDeep(mapping, "a merge key ")
	}
	var written []*ast.MappingValueNode
	switch n := mapping.(type) {
	case *ast.MappingNode:
		written = n.Values
	case *ast.MappingValueNode:
		written = []*ast.MappingValueNode{n}
	}
	var own, merged []Pair
	seen := map[string]bool{}
	for _, entry := range written {
		pair, err := d.pair(entry)
		if err != nil {
			return nil, err
		}
		if !entry.Key.IsMergeKey() {
			own, seen[pair.Name] = append(own, pair), true
			continue
		}
		more, err := d.merged(pair, depth)
		if err != nil {
			return nil, err
		}
		merged = append(merged, more...)
	}
	for _, pair := range merged { // the first source of a key wins
		if !seen[pair.Name] {
			own, seen[pair.Name] = append(own, pair), true
		}
	}
	return own, nil
}

func (d *Document) pair(entry *ast.MappingValueNode) (Pair, *Error) {
	key, err := d.Resolve(entry.Key)
	if err != nil {
		return Pair{}, err
	}
	name, ok := textOf(key.Node)
	if !ok && !entry.Key.IsMergeKey() {
		return Pair{}, errorOn(entry.Key, "a key must be a plain or quoted string")
	}
	return Pair{name, entry.Key, entry.Value}, d.spendOn(entry.Key, len(name))
}

// merged returns the entries that a merge key adds.
func (d *Document) merged(merge Pair, depth int) (all []Pair, err *Error) {
	value, err := d.Resolve(merge.Value)
	if err != nil {
		return nil, err
	}
	sources := []ast.Node{value.Node}
	if list, ok := value.Node.(*ast.SequenceNode); ok {
		sources = list.Values
	}
	for _, node := range sources {
		source, err := d.Resolve(node)
		if err != nil {
			return nil, err
		}
		if !IsMapping(source.Node) {
			return nil, errorOn(merge.Key, "<< takes a mapping or a list of mappings")
		}
		if err := d.spendOn(merge.Key, 0); err != nil {
			return nil, err
		}
		more, err := d.pairs(source.Node, depth+1)
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	return all, nil
}
