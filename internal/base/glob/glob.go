// Package glob matches job types against patterns, in which * matches zero or more
// characters, including dots.
package glob

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Match reports whether jobType matches pattern.
func Match(pattern, jobType string) bool {
	prefix, rest, star := strings.Cut(pattern, "*")
	if !star {
		return pattern == jobType
	}
	if !strings.HasPrefix(jobType, prefix) {
		return false
	}
	jobType = jobType[len(prefix):]
	for {
		var part string
		part, rest, star = strings.Cut(rest, "*")
		if !star {
			return strings.HasSuffix(jobType, part)
		}
		i := strings.Index(jobType, part)
		if i < 0 {
			return false
		}
		jobType = jobType[i+len(part):]
	}
}

// Overlap reports whether some job type matches both patterns. If both contain a *, only the
// prefixes and suffixes matter: a type can always contain both middle parts.
func Overlap(a, b string) bool {
	prefixA, _, starA := strings.Cut(a, "*")
	prefixB, _, starB := strings.Cut(b, "*")
	if !starA {
		return Match(b, a)
	}
	if !starB {
		return Match(a, b)
	}
	suffixA := a[strings.LastIndexByte(a, '*')+1:]
	suffixB := b[strings.LastIndexByte(b, '*')+1:]
	return (strings.HasPrefix(prefixA, prefixB) || strings.HasPrefix(prefixB, prefixA)) &&
		(strings.HasSuffix(suffixA, suffixB) || strings.HasSuffix(suffixB, suffixA))
}

// Table maps patterns to values. An exact name takes precedence, then the pattern with the
// longest literal prefix. The zero Table is empty. Concurrent reads are safe.
//
// It is not generic, because each package that defines a job would compile it again.
type Table struct {
	exact map[string]any
	globs []entry // sorted by precedence
}

type entry struct {
	pattern string
	literal int // length of the text before the first *
	value   any
}

// Add inserts a pattern. It rejects a duplicate, and a pattern that overlaps another of equal
// precedence.
func (t *Table) Add(pattern string, value any) error {
	if pattern == "" {
		return errors.New("a job type or pattern must not be empty")
	}
	literal := strings.IndexByte(pattern, '*')
	if literal < 0 {
		return t.addExact(pattern, value)
	}
	at := len(t.globs)
	for i, g := range t.globs {
		switch {
		case g.pattern == pattern:
			return fmt.Errorf("%q is registered twice", pattern)
		case g.literal == literal && Overlap(g.pattern, pattern):
			return fmt.Errorf("%q and %q tie: they overlap and have equally long prefixes before the first *; lengthen one prefix", g.pattern, pattern)
		case g.literal < literal:
			at = min(at, i)
		}
	}
	t.globs = slices.Insert(t.globs, at, entry{pattern, literal, value})
	return nil
}

func (t *Table) addExact(name string, value any) error {
	if _, duplicate := t.exact[name]; duplicate {
		return fmt.Errorf("%q is registered twice", name)
	}
	if t.exact == nil {
		t.exact = map[string]any{}
	}
	t.exact[name] = value
	return nil
}

// Find returns the matching pattern of highest precedence and its value.
func (t *Table) Find(jobType string) (value any, pattern string, ok bool) {
	value, ok = t.exact[jobType]
	if ok {
		return value, jobType, true
	}
	for i := range t.globs {
		if g := &t.globs[i]; Match(g.pattern, jobType) {
			return g.value, g.pattern, true
		}
	}
	return value, "", false
}

// Patterns returns all names and patterns, sorted.
func (t *Table) Patterns() []string {
	all := slices.AppendSeq(make([]string, 0, len(t.exact)+len(t.globs)), maps.Keys(t.exact))
	for _, g := range t.globs {
		all = append(all, g.pattern)
	}
	slices.Sort(all)
	return all
}

// Map returns a copy of the table with change applied to each value.
func (t *Table) Map(change func(any) any) Table {
	out := Table{exact: make(map[string]any, len(t.exact)), globs: slices.Clone(t.globs)}
	for name, value := range t.exact {
		out.exact[name] = change(value)
	}
	for i := range out.globs {
		out.globs[i].value = change(out.globs[i].value)
	}
	return out
}
