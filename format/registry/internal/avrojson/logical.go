package avrojson

import (
	"errors"
	"fmt"
	"slices"
)

// Avro's schema resolution copies a stored number, whatever it counts. Read with another scale or unit, it
// would be another value. So the reader decides which fields there are, and the writer what their data means.

var errLogicalType = errors.New("the logical type has changed in a way that would change the value")

// withWrittenTypes compiles the reader's schema with the logical types of the writer's.
func withWrittenTypes(writer, reader Source) (*Schema, error) {
	written, err := Compile(writer.Text, writer.References)
	if err != nil {
		return nil, err
	}
	read, err := Compile(reader.Text, reader.References)
	if err != nil {
		return nil, err
	}
	read.root, err = merger{}.merge(pair{writer: written.root, reader: read.root})
	return read, err
}

// pair is a type of the writer, and the type that reads its data.
type pair struct {
	writer, reader *node
	// isShared is set if several branches of a union resolve to the reader. The resolved data does not tell
	// which of them was written, so all need the reader's logical types.
	isShared bool
}

// merger has the result for each pair of records, which ends the walk of a recursive schema.
type merger map[pair]*node

// merge returns the type that converts a pair's resolved data.
func (m merger) merge(p pair) (merged *node, err error) {
	if p.writer.kind == kindUnion || p.reader.kind == kindUnion {
		return m.mergeBranches(p)
	}
	switch p.reader.stored {
	case kindRecord:
		return m.mergeFields(p)
	case kindArray, kindMap:
		merged = p.reader.clone()
		merged.children[0], err = m.merge(pair{p.writer.children[0], p.reader.children[0], p.isShared})
		return merged, err
	}
	return mergeScalar(p)
}

func (m merger) mergeFields(p pair) (merged *node, err error) {
	if m[p] != nil {
		return m[p], nil
	}
	merged = p.reader.clone()
	m[p] = merged
	for i, names := range p.reader.fieldNames {
		written := p.writer.field(names)
		if written == nil { // The field has the reader's default.
			continue
		}
		merged.children[i], err = m.merge(pair{written, p.reader.children[i], p.isShared})
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", names[0], err)
		}
	}
	return merged, nil
}

func (m merger) mergeBranches(p pair) (merged *node, err error) {
	readers := p.reader.branches()
	writers := map[int][]*node{}
	for _, written := range p.writer.branches() {
		i := branchFor(written, readers)
		writers[i] = append(writers[i], written)
	}
	branches := slices.Clone(readers)
	for i, reader := range readers {
		for _, written := range writers[i] {
			branches[i], err = m.merge(pair{written, reader, p.isShared || len(writers[i]) > 1})
			if err != nil {
				return nil, err
			}
		}
	}
	if p.reader.kind != kindUnion {
		return branches[0], nil
	}
	merged = p.reader.clone()
	merged.children = branches
	return merged, nil
}

func mergeScalar(p pair) (*node, error) {
	w, r := p.writer, p.reader
	arePlain := w.kind == w.stored && r.kind == r.stored
	areSame := w.kind == r.kind && w.scale == r.scale && w.time == r.time
	if arePlain || areSame {
		return r, nil
	}
	// Of all promotions, only those to a floating-point number change the encoding.
	if p.isShared || r.stored == kindFloat || r.stored == kindDouble {
		return nil, errLogicalType
	}
	merged := w.clone()
	merged.name = r.name
	return merged, nil
}

// promotions lists the other types that can read a type.
var promotions = map[kind][]kind{
	kindInt: {kindLong, kindFloat, kindDouble}, kindLong: {kindFloat, kindDouble}, kindFloat: {kindDouble},
	kindString: {kindBytes}, kindBytes: {kindString},
}

// branchFor returns the index of the branch that reads a written type, or -1. It must agree with
// avro.Resolve, which prefers a full name to a short one, and both to a promotion.
func branchFor(w *node, branches []*node) int {
	isAlike := func(r *node) bool { return r.stored == w.stored && r.isFixed == w.isFixed && r.size == w.size }
	hasFullName := func(r *node) bool {
		isFormer := func(alias string) bool { return fullName(namespaceOf(r.name), alias) == w.name }
		return isAlike(r) && (r.name == w.name || slices.ContainsFunc(r.aliases, isFormer))
	}
	hasShortName := func(r *node) bool {
		short := shortName(w.name)
		return isAlike(r) && (shortName(r.name) == short || slices.Contains(r.aliases, short))
	}
	isPromotion := func(r *node) bool { return !w.isFixed && !r.isFixed && slices.Contains(promotions[w.stored], r.stored) }
	for _, matches := range []func(*node) bool{hasFullName, hasShortName, isPromotion} {
		i := slices.IndexFunc(branches, matches)
		if i >= 0 {
			return i
		}
	}
	return -1
}

// branches takes any other type for a union of itself.
func (n *node) branches() []*node {
	if n.kind == kindUnion {
		return n.children
	}
	return []*node{n}
}

// field returns the type of the first of some names that is a field of the record, or nil.
func (n *node) field(names []string) *node {
	for _, name := range names {
		i := slices.IndexFunc(n.fieldNames, func(own []string) bool { return own[0] == name })
		if i >= 0 {
			return n.children[i]
		}
	}
	return nil
}

func (n *node) clone() *node {
	copied := *n
	copied.children = slices.Clone(n.children)
	return &copied
}
