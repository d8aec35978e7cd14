package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/yamldoc"
)

const (
	maxYAMLBytes = 4 << 20
	maxYAMLKeys  = 20_000 // of one block mapping
	maxYAMLDepth = 100
	// maxAliasBytes bounds the JSON that aliases stand for, which can grow exponentially.
	maxAliasBytes = 32 << 20
)

// The numbers of YAML 1.2. One with a leading zero, such as a postcode, stays a string.
var (
	yamlDecimal = regexp.MustCompile(`^(?:\+|(-))?(?:(0|[1-9][0-9]*)(?:(\.[0-9]+)|\.)?|(\.[0-9]+))([eE][-+]?[0-9]+)?$`)
	yamlRadix   = regexp.MustCompile(`^0(x[0-9a-fA-F]+|o[0-7]+)$`)
)

// yamlToJSON converts a file's only YAML document.
func yamlToJSON(text []byte) ([]byte, error) {
	const useJSON = "write a larger workflow as JSON"
	if len(text) > maxYAMLBytes {
		return nil, fmt.Errorf("YAML is limited to %d MiB; %s", maxYAMLBytes>>20, useJSON)
	}
	root, fault := yamldoc.Parse(text, yamldoc.Limits{Depth: maxYAMLDepth, Keys: maxYAMLKeys, PlainIndentation: true})
	switch {
	case fault != nil && fault.OverLimit:
		return nil, fmt.Errorf("%w; %s", fault, useJSON)
	case fault != nil:
		return nil, fault
	case root == nil:
		return nil, errors.New("the file is empty")
	}
	converter := yamlConverter{anchors: map[string]yamlValue{}}
	value, err := converter.convert(root)
	return value.json, err
}

// yamlValue is a converted node.
type yamlValue struct {
	json    []byte
	members []yamlMember // of a mapping
	items   []yamlValue  // of a sequence
}

type yamlMember struct {
	key  string
	json []byte
}

// yamlConverter turns nodes into JSON. Keys keep their order, and numbers keep their digits.
type yamlConverter struct {
	anchors    map[string]yamlValue
	aliasBytes int
}

func (c *yamlConverter) convert(node ast.Node) (yamlValue, error) {
	switch n := node.(type) {
	case *ast.AnchorNode:
		value, err := c.convert(n.Value)
		c.anchors[n.Name.GetToken().Value] = value
		return value, err
	case *ast.AliasNode:
		return c.alias(n)
	case *ast.MappingNode:
		return c.mapping(n.Values)
	case *ast.MappingValueNode:
		return c.mapping([]*ast.MappingValueNode{n})
	case *ast.SequenceNode:
		return c.sequence(n.Values)
	case *ast.TagNode:
		if text, ok := yamlText(n.Value); ok && n.Start.Value == "!!str" {
			return yamlValue{json: yamldoc.JSONString(text)}, nil
		}
		return yamlValue{}, yamldoc.ErrorAt(n.Start, "the tag %s is not supported", n.Start.Value)
	}
	text, err := yamlScalar(node)
	return yamlValue{json: text}, err
}

func (c *yamlConverter) alias(n *ast.AliasNode) (yamlValue, error) {
	name := n.Value.GetToken().Value
	value, ok := c.anchors[name]
	if !ok {
		return value, yamldoc.ErrorAt(n.Start, "the alias *%s has no anchor before it", name)
	}
	c.aliasBytes += len(value.json)
	if c.aliasBytes > maxAliasBytes {
		return value, yamldoc.ErrorAt(n.Start, "aliases expand beyond the limit of %d MiB", maxAliasBytes>>20)
	}
	return value, nil
}

func (c *yamlConverter) sequence(nodes []ast.Node) (yamlValue, error) {
	items, parts := make([]yamlValue, len(nodes)), make([][]byte, len(nodes))
	for i, node := range nodes {
		item, err := c.convert(node)
		if err != nil {
			return yamlValue{}, err
		}
		items[i], parts[i] = item, item.json
	}
	return yamlValue{json: joinJSON("[", parts, "]"), items: items}, nil
}

// mapping puts the members that merge keys (<<) add after the mapping's own.
func (c *yamlConverter) mapping(pairs []*ast.MappingValueNode) (yamlValue, error) {
	var members, merged []yamlMember
	lines := map[string]int{}
	for _, pair := range pairs {
		value, err := c.convert(pair.Value)
		if err != nil {
			return value, err
		}
		at := pair.Key.GetToken()
		key, isText := yamlText(pair.Key)
		switch {
		case pair.Key.IsMergeKey():
			more, ok := value.merged()
			if merged = append(merged, more...); !ok {
				return value, yamldoc.ErrorAt(at, "<< takes a mapping or a list of mappings")
			}
		case !isText:
			return value, yamldoc.ErrorAt(at, "a key must be a plain or quoted string")
		case lines[key] > 0:
			return value, yamldoc.ErrorAt(at, "the key %q is already on line %d", key, lines[key])
		default:
			members, lines[key] = append(members, yamlMember{key, value.json}), at.Position.Line
		}
	}
	for _, member := range merged { // the first source of a key wins
		if _, taken := lines[member.key]; !taken {
			members, lines[member.key] = append(members, member), 0
		}
	}
	parts := make([][]byte, len(members))
	for i, member := range members {
		parts[i] = slices.Concat(yamldoc.JSONString(member.key), []byte(":"), member.json)
	}
	return yamlValue{json: joinJSON("{", parts, "}"), members: members}, nil
}

// merged returns the members of a mapping or of a sequence of mappings.
func (v yamlValue) merged() (members []yamlMember, ok bool) {
	if v.json[0] != '[' {
		return v.members, v.json[0] == '{'
	}
	for _, item := range v.items {
		if item.json[0] != '{' {
			return nil, false
		}
		members = append(members, item.members...)
	}
	return members, true
}

func yamlScalar(node ast.Node) ([]byte, error) {
	text, ok := yamlText(node)
	at := node.GetToken()
	kind := node.Type()
	switch {
	case !ok, kind == ast.InfinityType, kind == ast.NanType:
		return nil, yamldoc.ErrorAt(at, "%s cannot be written as JSON", at.Value)
	case kind == ast.NullType:
		return []byte("null"), nil
	case kind == ast.BoolType:
		return []byte(strings.ToLower(text)), nil
	case yamldoc.IsQuoted(node):
		return yamldoc.JSONString(text), nil
	case yamlRadix.MatchString(text):
		number, _ := new(big.Int).SetString(text, 0) // the pattern has checked it
		return number.Append(nil, 10), nil
	}
	if part := yamlDecimal.FindStringSubmatch(text); part != nil {
		return []byte(part[1] + cmp.Or(part[2], "0") + part[3] + part[4] + part[5]), nil
	}
	return yamldoc.JSONString(text), nil
}

// yamlText returns a scalar's text, whatever its type.
func yamlText(node ast.Node) (string, bool) {
	if _, isNull := node.(*ast.NullNode); isNull {
		return node.GetToken().Value, true
	}
	return yamldoc.ScalarText(node)
}

func joinJSON(opening string, parts [][]byte, closing string) []byte {
	return slices.Concat([]byte(opening), bytes.Join(parts, []byte(",")), []byte(closing))
}
