// Package avrojson converts Avro's binary encoding to plain JSON.
//
// The library github.com/twmb/avro parses and checks schemas. The data is converted here in one pass,
// because a detour through Go values would lose the order of map entries and cost more than a job.
package avrojson

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/avro"

	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Schema is a compiled schema. It is safe for concurrent use.
type Schema struct {
	root              *node
	keyBytes          int // It is the length of all field names, which sizes the output.
	hasAmbiguousUnion bool
}

type kind uint8

const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindString
	kindBytes
	kindEnum
	kindRecord
	kindArray
	kindMap
	kindUnion
	kindDecimal
	kindBigDecimal
	kindVariableDecimal
	kindUUID
	kindDuration
	kindTime
)

var primitives = map[string]kind{
	"null": kindNull, "boolean": kindBoolean, "int": kindInt, "long": kindLong,
	"float": kindFloat, "double": kindDouble, "string": kindString, "bytes": kindBytes,
}

// node is one type of a schema. The nodes of a recursive schema form a cycle.
type node struct {
	kind kind
	// stored is the kind without a logical type.
	stored kind
	// name is the full name of a named type, with its namespace.
	name     string
	children []*node  // field types, union branches, or the one type of items
	labels   []string // JSON: `"name":` per field, or `"SYMBOL"` per symbol
	// isFixed reports that a value has exactly size bytes, and no length before them.
	isFixed bool
	size    int
	scale   int
	time    timeFormat
	// isAmbiguous marks a union with several named types.
	isAmbiguous bool
	// aliases are the former names of a named type, as the schema writes them.
	aliases []string
	// fieldNames has the name of each field, followed by its aliases.
	fieldNames [][]string
}

// Compile parses a schema. references are the schemas whose named types it uses, each after its own
// references.
func Compile(text string, references []string) (*Schema, error) {
	c := compiler{named: map[string]*node{}}
	for _, reference := range references {
		if _, err := c.parse(reference); err != nil {
			return nil, fmt.Errorf("in a reference: %w", err)
		}
	}
	root, err := c.parse(text)
	if err != nil {
		return nil, err
	}
	return &Schema{root: root, keyBytes: min(c.keyBytes, 4096), hasAmbiguousUnion: c.hasAmbiguousUnion}, nil
}

type compiler struct {
	cache    avro.SchemaCache
	named    map[string]*node
	keyBytes int
	err      error

	hasAmbiguousUnion bool
}

func (c *compiler) parse(text string) (*node, error) {
	text, err := relax(text)
	if err != nil {
		return nil, err
	}
	parsed, err := c.cache.Parse(text, avro.WithLaxNames(nil))
	if err != nil {
		return nil, err
	}
	root := c.compile(parsed.Root(), "")
	return root, c.err
}

// relax rewrites the parts of a schema in which the parser finds faults that registries accept, and that
// do not matter for reading.
func relax(text string) (string, error) {
	var tree any
	if err := json.Unmarshal([]byte(text), &tree); err != nil {
		return "", err
	}
	relaxTree(tree)
	relaxed, err := json.Marshal(tree)
	return string(relaxed), err
}

// decimalPrefix and a scale form a logical type that the parser does not know, and so does not check.
const decimalPrefix = "decimal with scale "

func relaxTree(tree any) {
	switch tree := tree.(type) {
	case map[string]any:
		// Only a reader with another schema needs a default.
		delete(tree, "default")
		scale, isNumber := tree["scale"].(float64)
		if tree["logicalType"] == "decimal" && (isNumber || tree["scale"] == nil) { // the scale may be negative or exceed the precision
			tree["logicalType"] = decimalPrefix + strconv.FormatFloat(scale, 'f', -1, 64)
		}
		for _, member := range tree {
			relaxTree(member)
		}
	case []any:
		for _, element := range tree {
			relaxTree(element)
		}
	}
}

// compile converts a type that is written inside namespace.
func (c *compiler) compile(s *avro.SchemaNode, namespace string) *node {
	if primitive, ok := primitives[s.Type]; ok {
		return withLogicalType(&node{kind: primitive, stored: primitive}, s)
	}
	switch {
	case s.Type == "array" && s.Items != nil:
		return &node{kind: kindArray, stored: kindArray, children: []*node{c.compile(s.Items, namespace)}}
	case s.Type == "map" && s.Values != nil:
		return &node{kind: kindMap, stored: kindMap, children: []*node{c.compile(s.Values, namespace)}}
	case s.Type == "union" && s.Branches != nil:
		n := &node{kind: kindUnion, stored: kindUnion}
		for i := range s.Branches {
			n.children = append(n.children, c.compile(&s.Branches[i], namespace))
		}
		n.isAmbiguous = isAmbiguous(n)
		c.hasAmbiguousUnion = c.hasAmbiguousUnion || n.isAmbiguous
		return n
	case s.Name != "" && (s.Type == "record" || s.Type == "error" || s.Type == "enum" || s.Type == "fixed"):
		return c.define(s)
	}
	n := cmp.Or(c.named[fullName(namespace, s.Type)], c.named[strings.TrimPrefix(s.Type, ".")])
	if n == nil {
		c.err = fmt.Errorf("type %q is not defined", s.Type)
		return &node{}
	}
	return n
}

func (c *compiler) define(s *avro.SchemaNode) *node {
	n := &node{name: fullName(s.Namespace, s.Name), aliases: s.Aliases}
	c.named[n.name] = n
	switch s.Type {
	case "fixed":
		n.kind = kindBytes
		n.stored = kindBytes
		n.isFixed = true
		n.size = s.Size
		return withLogicalType(n, s)
	case "enum":
		n.kind = kindEnum
		n.stored = kindEnum
		for _, symbol := range s.Symbols {
			n.labels = append(n.labels, string(rawjson.AppendString(nil, symbol)))
		}
		return n
	}
	n.kind = kindRecord
	n.stored = kindRecord
	namespace := namespaceOf(n.name)
	for i := range s.Fields {
		label := string(rawjson.AppendString(nil, s.Fields[i].Name)) + ":"
		c.keyBytes += len(label)
		n.labels = append(n.labels, label)
		n.fieldNames = append(n.fieldNames, append([]string{s.Fields[i].Name}, s.Fields[i].Aliases...))
		n.children = append(n.children, c.compile(&s.Fields[i].Type, namespace))
	}
	if isVariableDecimal(n) {
		n.kind = kindVariableDecimal
	}
	return n
}

func fullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func namespaceOf(name string) string { return name[:max(strings.LastIndexByte(name, '.'), 0)] }

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// isVariableDecimal recognizes Debezium's record for a NUMERIC column without a scale.
func isVariableDecimal(n *node) bool {
	return n.name == "io.debezium.data.VariableScaleDecimal" && len(n.children) == 2 &&
		n.children[0].kind == kindInt && n.children[1].kind == kindBytes && !n.children[1].isFixed
}

// withLogicalType applies the logical type of s to n. As the specification demands, it ignores one that
// is unknown or does not fit the type.
func withLogicalType(n *node, s *avro.SchemaNode) *node {
	format, isTime := timeFormats[s.LogicalType]
	digits, isDecimal := strings.CutPrefix(s.LogicalType, decimalPrefix)
	scale, err := strconv.Atoi(digits)
	if isTime && n.kind == format.base {
		n.kind = kindTime
		n.time = format
		return n
	}
	if n.kind != kindBytes {
		return n
	}
	switch {
	case isDecimal && err == nil:
		n.kind = kindDecimal
		n.scale = scale
	case s.LogicalType == "big-decimal" && !n.isFixed:
		n.kind = kindBigDecimal
	case s.LogicalType == "uuid" && n.size == 16:
		n.kind = kindUUID
	case s.LogicalType == "duration" && n.size == 12:
		n.kind = kindDuration
	}
	return n
}
