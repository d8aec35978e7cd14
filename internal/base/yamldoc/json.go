package yamldoc

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// JSON converts a node. Keys keep their order and numbers keep their digits. A scalar is a number
// only if it is written as a JSON number, so that a postcode or a phone number stays text. expand,
// if not nil, replaces each string value.
//
// The library's YAMLToJSON turns 01234 into 668 and 1.10 into 1.1, and writes an overridden key twice.
func (d *Document) JSON(node ast.Node, expand func(string) (string, error)) ([]byte, *Error) {
	c := converter{Document: d, expand: expand}
	err := c.value(node, nil, 0)
	return c.out.Bytes(), err
}

// RootJSON converts the whole file, without its ignored keys.
func (d *Document) RootJSON(shape *Shape) ([]byte, *Error) {
	c := converter{Document: d, skipIgnored: true}
	err := c.value(d.Root, shape, 0)
	return c.out.Bytes(), err
}

type converter struct {
	*Document
	expand      func(string) (string, error)
	skipIgnored bool
	out         bytes.Buffer
}

func (c *converter) value(node ast.Node, shape *Shape, depth int) *Error {
	value, err := c.Resolve(node)
	if err != nil {
		return err
	}
	if depth > c.limits.Depth {
		return c.tooDeep(node, "")
	}
	text, isScalar := textOf(value.Node)
	if err := c.spendOn(node, len(text)); err != nil {
		return err
	}
	if list, ok := value.Node.(*ast.SequenceNode); ok {
		return c.array(list, shape, depth)
	}
	switch {
	case isScalar:
		return c.scalar(value, shape, text)
	case IsMapping(value.Node):
		return c.object(value.Node, shape, depth)
	}
	return errorOn(node, "cannot be written as JSON")
}

func (c *converter) scalar(value Value, shape *Shape, text string) *Error {
	if shape != nil && shape.isInteger {
		n, err := strconv.ParseInt(strings.ReplaceAll(text, "_", ""), 10, 64)
		if err == nil {
			c.out.WriteString(strconv.FormatInt(n, 10))
			return nil
		}
	}
	end, startsAsNumber := rawjson.ScanNumber([]byte(text), 0)
	switch {
	case value.IsString:
		return c.string(value, text)
	case value.Type() == ast.NullType:
		c.out.WriteString("null")
	case shape != nil && shape.isText:
		return c.string(value, text)
	case value.Type() == ast.BoolType:
		c.out.WriteString(strings.ToLower(text))
	case startsAsNumber && end == len(text):
		c.out.WriteString(text)
	default:
		return c.string(value, text)
	}
	return nil
}

func (c *converter) string(value Value, text string) *Error {
	if c.expand != nil {
		expanded, err := c.expand(text)
		if err != nil {
			return errorOn(value.Node, "%s", err)
		}
		text = expanded
	}
	before := c.out.Len()
	c.quote(text)
	c.bytes += max(c.out.Len()-before-len(text), 0) // escapes make it up to six times as long
	return nil
}

// quote writes a JSON string without HTML escaping.
func (c *converter) quote(text string) {
	encoder := json.NewEncoder(&c.out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // a string always encodes
	c.out.Truncate(c.out.Len() - len("\n"))
}

func (c *converter) array(list *ast.SequenceNode, shape *Shape, depth int) *Error {
	c.out.WriteByte('[')
	for i, item := range list.Values {
		if i > 0 {
			c.out.WriteByte(',')
		}
		if err := c.value(item, shape.of(""), depth+1); err != nil {
			return err
		}
	}
	c.out.WriteByte(']')
	return nil
}

func (c *converter) object(mapping ast.Node, shape *Shape, depth int) *Error {
	pairs, err := c.Pairs(mapping)
	if err != nil {
		return err
	}
	c.out.WriteByte('{')
	lines := map[string]int{}
	for _, pair := range pairs {
		if c.skipIgnored && depth == 0 && IsIgnored(pair.Name) {
			continue
		}
		if line, ok := lines[pair.Name]; ok {
			return errorOn(pair.Key, "has the key %.80q twice, first in line %d", pair.Name, line)
		}
		if len(lines) > 0 {
			c.out.WriteByte(',')
		}
		lines[pair.Name] = FirstToken(pair.Key).Position.Line
		c.quote(pair.Name)
		c.out.WriteByte(':')
		if err := c.value(pair.Value, shape.of(pair.Name), depth+1); err != nil {
			return err
		}
	}
	c.out.WriteByte('}')
	return nil
}
