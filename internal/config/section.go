package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/transport/schema"
)

// section is a view of one place in the file, whether or not it was written. Keys
// passed to its methods are dotted paths; the empty key is the section itself.
//
// A process has three layers: its own values, the environment and the defaults
// section. Every other section has only its own values.
type section struct {
	loader *loader
	name   string // last element of path
	path   string
	key    schema.Key
	// parent is the position of the nearest enclosing section that was written.
	parent position

	own, environment, defaults *entry
}

// at returns the section or value at key.
func (s section) at(key string) section {
	if key != "" {
		for name := range strings.SplitSeq(key, ".") {
			s = s.child(name)
		}
	}
	return s
}

func (s section) child(name string) section {
	child := section{
		loader: s.loader, name: name, path: join(s.path, name), parent: s.parent,
		own: s.own.at(name), environment: s.environment.at(name), defaults: s.defaults.at(name),
	}
	if s.own != nil {
		child.parent = s.own.position
	}
	if s.key.Each != nil {
		child.key = *s.key.Each
		if s.own != nil { // user-chosen keys replace those of defaults as a whole
			child.defaults = nil
		}
	} else if i := slices.IndexFunc(s.key.Keys, func(k schema.Key) bool { return k.Name == name }); i >= 0 {
		child.key = s.key.Keys[i]
	}
	return child
}

// children returns the valid keys that were written in s, in file order.
func (s section) children() []section {
	return slicex.Map(s.childNames(), s.child)
}

func (s section) childNames() []string { return cmp.Or(s.entry(), &entry{}).keys }

// entry returns the value of the first layer that has one, or nil.
func (s section) entry() *entry { return cmp.Or(s.own, s.environment, s.defaults) }

// exists reports whether s was written and is valid.
func (s section) exists() bool { return s.entry() != nil }

// has reports whether a direct child was written, valid or not.
func (s section) has(name string) bool { return s.own.has(name) || s.defaults.has(name) }

// isInvalid reports whether a direct child already has an error.
func (s section) isInvalid(name string) bool { return s.has(name) && !s.child(name).exists() }

// value returns the effective value of s, or nil.
func (s section) value() any {
	if s.key.Each != nil && len(s.children()) > 0 {
		values := map[string]any{}
		for _, child := range s.children() {
			values[child.name] = child.value()
		}
		return values
	}
	if e := s.entry(); e != nil {
		return e.data
	}
	if value, ok := s.loader.computedDefaults[s.path]; ok {
		return value
	}
	return s.key.Default
}

// get returns the effective value of a key, or the zero value.
func get[T any](s section, key string) T {
	value, _ := s.at(key).value().(T)
	return value
}

// getStrings is get for a list of strings.
func getStrings(s section, key string) []string {
	var words []string
	for _, item := range get[[]any](s, key) {
		words = append(words, item.(string))
	}
	return words
}

// override sets target if the key has a value.
func override[T any](target *T, s section, key string) {
	if value, ok := s.at(key).value().(T); ok {
		*target = value
	}
}

func (s section) position() position {
	if e := s.entry(); e != nil && e.line > 0 {
		return e.position
	}
	return s.parent
}

// newError makes an error at a key. Its text starts with the key's path.
func (s section) newError(key, format string, args ...any) Error {
	s = s.at(key)
	return s.loader.errorAt(s.position(), "%s %s", s.path, fmt.Sprintf(format, args...))
}

// errorf rejects the file.
func (s section) errorf(key, format string, args ...any) {
	s.loader.errs = append(s.loader.errs, s.newError(key, format, args...))
}

// warnf records a warning.
func (s section) warnf(key, format string, args ...any) {
	s.loader.addProblem("", s.newError(key, format, args...))
}

// require reports each of the direct children that was not written.
func (s section) require(names ...string) {
	for _, name := range names {
		if !s.has(name) {
			s.errorf("", "has no %s", name)
		}
	}
}
