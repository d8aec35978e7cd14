package avrojson

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/goconsumer/consumer/format/internal/decimal"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

var (
	errTruncated = errors.New("the data is truncated")
	errTrailing  = errors.New("the data continues after its last value")
	errInteger   = errors.New("an integer is out of range")
	errLength    = errors.New("a length is negative")
	errBoolean   = errors.New("a boolean is neither 0 nor 1")
	errIndex     = errors.New("an enum symbol or union branch is not in the schema")
)

// Value is converted data.
type Value struct {
	JSON []byte
	// Name is the full name of its type, or "" for a type without one.
	Name string
	// Unions is a JSON object with the type at each path that may have several named types, or nil.
	Unions []byte
}

// IsBytes reports whether the whole schema is the type bytes. Confluent's serializers write that without a length.
func (s *Schema) IsBytes() bool { return s.root.kind == kindBytes && !s.root.isFixed }

// Convert returns data as JSON. Errors do not quote the data.
func (s *Schema) Convert(data []byte) (Value, error) {
	if s.IsBytes() {
		return Value{JSON: plain.AppendBytes(nil, data)}, nil
	}
	return s.convert(data)
}

// convert takes data in Avro's own encoding, in which all bytes have a length.
func (s *Schema) convert(data []byte) (Value, error) {
	c := converter{in: data, out: make([]byte, 0, s.keyBytes+len(data)*3/2+64), limit: plain.Limit(len(data)), tracksPath: s.hasAmbiguousUnion}
	root := s.root
	if root.kind == kindUnion { // a topic with several record types
		root = c.branch(root)
	}
	c.value(root, 0)
	if len(c.in) > 0 {
		c.fail(errTrailing)
	}
	if c.err != nil {
		return Value{}, c.err
	}
	if c.unions != nil {
		c.unions = append(c.unions, '}')
	}
	return Value{JSON: c.out, Name: root.name, Unions: c.unions}, nil
}

// converter holds one conversion. After the first error, reads return zero values and loops end.
type converter struct {
	in    []byte
	out   []byte
	limit int // every value writes a byte, so this also bounds the time for values that read none
	err   error

	// These are for unions.go.
	tracksPath bool
	path       []pathStep
	unions     []byte
}

func (c *converter) fail(err error) {
	c.err = cmp.Or(c.err, err)
	c.in = nil
}

// value converts one value inside depth objects and arrays.
func (c *converter) value(n *node, depth int) {
	switch n.kind {
	case kindUnion:
		branch := c.branch(n)
		if n.isAmbiguous {
			c.noteBranch(branch)
		}
		c.value(branch, depth)
	case kindRecord, kindArray, kindMap:
		c.container(n, depth+1)
	default:
		c.scalar(n)
	}
	if len(c.out) > c.limit {
		c.fail(plain.ErrTooLarge)
	}
}

func (c *converter) container(n *node, depth int) {
	switch {
	case depth > bounds.MaxNesting:
		c.fail(plain.ErrTooDeep)
	case n.kind == kindRecord:
		c.record(n, depth)
	case n.kind == kindArray:
		c.out = append(c.out, '[')
		c.items(n, depth)
		c.out = append(c.out, ']')
	default:
		c.out = append(c.out, '{')
		c.items(n, depth)
		c.out = append(c.out, '}')
	}
}

func (c *converter) record(n *node, depth int) {
	c.out = append(c.out, '{')
	for i := 0; i < len(n.children) && c.err == nil; i++ {
		if i > 0 {
			c.out = append(c.out, ',')
		}
		c.out = append(c.out, n.labels[i]...)
		if c.tracksPath {
			c.child(n.children[i], depth, pathStep{quoted: strings.TrimSuffix(n.labels[i], ":")})
		} else {
			c.value(n.children[i], depth)
		}
	}
	c.out = append(c.out, '}')
}

// items converts the blocks of an array or map. Nothing is allocated for a block's count.
func (c *converter) items(n *node, depth int) {
	start := len(c.out)
	var step pathStep
	for left := c.blockCount(); left > 0 && c.err == nil; {
		if len(c.out) > start {
			c.out = append(c.out, ',')
		}
		if n.kind == kindMap {
			keyAt := len(c.out)
			c.text()
			if c.tracksPath {
				step.quoted = string(c.out[keyAt:])
			}
			c.out = append(c.out, ':')
		}
		if c.tracksPath {
			c.child(n.children[0], depth, step)
		} else {
			c.value(n.children[0], depth)
		}
		step.index++
		left--
		if left == 0 {
			left = c.blockCount()
		}
	}
}

func (c *converter) blockCount() uint64 {
	count := c.long()
	if count >= 0 {
		return uint64(count)
	}
	c.long() // the block's size in bytes
	return -uint64(count)
}

func (c *converter) scalar(n *node) {
	switch n.kind {
	case kindNull:
		c.out = append(c.out, "null"...)
	case kindBoolean:
		c.out = strconv.AppendBool(c.out, c.boolean())
	case kindInt, kindLong:
		c.out = strconv.AppendInt(c.out, c.integer(n.kind), 10)
	case kindFloat:
		c.out = plain.AppendFloat(c.out, float64(math.Float32frombits(uint32(c.littleEndian(4)))), 32)
	case kindDouble:
		c.out = plain.AppendFloat(c.out, math.Float64frombits(c.littleEndian(8)), 64)
	case kindString:
		c.text()
	case kindBytes:
		c.out = plain.AppendBytes(c.out, c.bytesOf(n))
	case kindEnum:
		if i, ok := c.index(len(n.labels)); ok {
			c.out = append(c.out, n.labels[i]...)
		}
	case kindTime:
		c.out = n.time.append(c.out, c.integer(n.time.base))
	case kindDecimal:
		c.decimal(c.bytesOf(n), int64(n.scale))
	case kindVariableDecimal:
		scale := c.integer(kindInt)
		c.decimal(c.bytes(), scale)
	case kindBigDecimal:
		c.bigDecimal()
	case kindUUID:
		var id [16]byte
		copy(id[:], c.take(16))
		c.out = append(c.out, `"`+plain.UUID(id)+`"`...)
	case kindDuration:
		months, days, millis := c.littleEndian(4), c.littleEndian(4), c.littleEndian(4)
		c.out = fmt.Appendf(c.out, `"P%dM%dDT%d.%03dS"`, months, days, millis/1000, millis%1000)
	}
}

func (c *converter) text() { c.out = rawjson.AppendString(c.out, string(c.bytes())) }

func (c *converter) decimal(unscaled []byte, scale int64) {
	out, err := decimal.Append(c.out, unscaled, scale)
	c.out = out
	if err != nil {
		c.fail(err)
	}
}

// bigDecimal converts bytes that hold the unscaled value and the scale.
func (c *converter) bigDecimal() {
	inner := converter{in: c.bytes()}
	unscaled := inner.bytes()
	scale := inner.integer(kindInt)
	if inner.err != nil {
		c.fail(inner.err)
	}
	c.decimal(unscaled, scale)
}

func (c *converter) branch(union *node) *node {
	if i, ok := c.index(len(union.children)); ok {
		return union.children[i]
	}
	return &node{kind: kindNull}
}

func (c *converter) index(count int) (i int64, ok bool) {
	i = c.long()
	if i < 0 || i >= int64(count) {
		c.fail(errIndex)
	}
	return i, c.err == nil
}

func (c *converter) boolean() bool {
	b := c.littleEndian(1)
	if b > 1 {
		c.fail(errBoolean)
	}
	return b == 1
}

func (c *converter) integer(k kind) int64 {
	n := c.long()
	if k == kindInt && n != int64(int32(n)) {
		c.fail(errInteger)
	}
	return n
}

func (c *converter) long() int64 {
	n, size := binary.Varint(c.in)
	switch {
	case size == 0:
		c.fail(errTruncated)
	case size < 0:
		c.fail(errInteger)
	default:
		c.in = c.in[size:]
	}
	return n
}

func (c *converter) littleEndian(size int64) uint64 {
	var padded [8]byte
	copy(padded[:], c.take(size))
	return binary.LittleEndian.Uint64(padded[:])
}

func (c *converter) bytesOf(n *node) []byte {
	if n.isFixed {
		return c.take(int64(n.size))
	}
	return c.bytes()
}

func (c *converter) bytes() []byte { return c.take(c.long()) }

func (c *converter) take(size int64) (taken []byte) {
	switch {
	case size < 0:
		c.fail(errLength)
	case size > int64(len(c.in)):
		c.fail(errTruncated)
	default:
		taken = c.in[:size]
		c.in = c.in[size:]
	}
	return taken
}
