package config

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/base/nearest"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/internal/base/yamldoc"
	"github.com/goconsumer/consumer/transport/schema"
)

// reader turns YAML into entries and collects every error on the way.
type reader struct {
	inputs
	file    string
	yaml    *yamldoc.Document // nil until the file is parsed
	errs    Errors
	aborted bool // a limit was exceeded
}

func (r *reader) errorAt(at position, format string, args ...any) Error {
	if at.derived {
		return Error{File: applicationSource, Text: fmt.Sprintf(format, args...)}
	}
	return Error{File: r.file, Line: at.line, Column: at.column, Text: fmt.Sprintf(format, args...)}
}

func (r *reader) errorf(at position, format string, args ...any) {
	if !r.aborted {
		r.errs = append(r.errs, r.errorAt(at, format, args...))
	}
}

// read returns the root entry of a file, or nil if the loader cannot continue.
func (r *reader) read(body []byte, keys []schema.Key) *entry {
	document := r.parse(body)
	if document == nil {
		return &entry{}
	}
	root := r.section(schema.Key{Keys: keys}, document, fileStart, "")
	if r.aborted {
		return nil
	}
	return root
}

func (r *reader) newEntry(at position) *entry {
	return &entry{position: at, source: fmt.Sprintf("%s:%d", r.file, at.line)}
}

// value reads the value of one pair. It returns nil after an error.
func (r *reader) value(key schema.Key, pair yamldoc.Pair, path string) *entry {
	keyAt := positionOf(pair.Key)
	n, err := r.yaml.Resolve(pair.Value)
	r.report(err)
	switch {
	case err != nil:
		return nil
	case key.List != nil:
		return r.list(key.List, n.Node, keyAt, path)
	case key.Repeated:
		return r.sections(key, n.Node, keyAt, path)
	case key.Type == nil:
		return r.section(key, n.Node, keyAt, path)
	case key.Type.Kind == valuekind.JSON:
		return r.json(key.Type, pair.Value, keyAt, path)
	}
	return r.scalar(key.Type, n, keyAt, path)
}

// json reads a value of any shape.
func (r *reader) json(t *schema.Type, n ast.Node, keyAt position, path string) *entry {
	expanded := false
	text, err := r.yaml.JSON(n, func(written string) (string, error) {
		value, err := r.expand(written)
		expanded = expanded || value != written
		return value, err
	})
	written := text
	if err == nil && expanded {
		written, err = r.yaml.JSON(n, nil)
	}
	switch {
	case err == nil:
		return r.convert(t, string(written), string(text), keyAt, path)
	case r.yaml.Exhausted():
		r.report(err)
	default:
		r.errorf(position{line: err.Line, column: err.Column}, "%s %s", path, err.Text)
	}
	return nil
}

func (r *reader) section(key schema.Key, n ast.Node, keyAt position, path string) *entry {
	if !yamldoc.IsMapping(n) {
		r.errorf(positionOf(n), "%s must be a section of keys and values", cmp.Or(path, "the file"))
		return nil
	}
	pairs, err := r.yaml.Pairs(n)
	if err != nil {
		r.report(err)
		return nil
	}
	e := r.newEntry(keyAt)
	firstLine := map[string]int{}
	followsSecret := false
	for _, pair := range pairs {
		name, at := pair.Name, positionOf(pair.Key)
		if !r.spend(at, 0) {
			return nil
		}
		if line, twice := firstLine[name]; twice {
			r.errorf(at, "%q is there twice, first in line %d", name, line)
			continue
		}
		firstLine[name] = at.line
		if followsSecret && isBare(pair) {
			r.errorf(at, "%s has a secret with a comma; put it in quotes", path)
			continue
		}
		child, ok := r.definition(key, e, name, at, path)
		followsSecret = child.Secret
		if !ok {
			continue
		}
		if value := r.value(child, pair, join(path, name)); value != nil {
			e.set(name, value)
		} else {
			e.markInvalid(name)
		}
	}
	return e
}

// isBare reports whether a key has no colon, like the b in {token: a,b}.
func isBare(pair yamldoc.Pair) bool {
	_, isNull := pair.Value.(*ast.NullNode)
	return isNull && pair.Key.GetToken().NextType() != token.MappingValueType
}

// withoutValue cuts a key that has run into its value, as in {token:secret}.
func withoutValue(key string) string {
	end := strings.IndexAny(key, ":=")
	if end < 0 || strings.HasPrefix(key[end:], "://") {
		return mask.URL(key)
	}
	return key[:end+1] + "…"
}

// definition looks up a key of a section. The intended key of a typo counts as
// written, so that one mistake gives one error.
func (r *reader) definition(parent schema.Key, e *entry, name string, at position, path string) (schema.Key, bool) {
	if each := parent.Each; each != nil {
		_, err := cmp.Or(each.NameType, schema.Name()).Parse(name)
		if err != nil {
			r.errorf(at, "the name of a %s %s", each.Name, err)
		}
		return *each, err == nil
	}
	if path == "" && yamldoc.IsIgnored(name) {
		return schema.Key{}, false
	}
	known := make([]string, len(parent.Keys))
	for i, key := range parent.Keys {
		if key.Name == name {
			return key, true
		}
		known[i] = key.Name
	}
	where, hint := "", ", which has no keys"
	if path != "" {
		where = " in " + path
	}
	if best, near := nearest.Of(strings.ToLower(name), known); near {
		e.markInvalid(best)
		hint = fmt.Sprintf("; did you mean %q?", best)
	} else if len(known) > 0 {
		hint = "; known are " + strings.Join(known, ", ")
	}
	err := r.errorAt(at, "unknown key %q%s%s", withoutValue(name), where, hint)
	r.errs = append(r.errs, err)
	e.unknown = append(e.unknown, err)
	return schema.Key{}, false
}

func (r *reader) scalar(t *schema.Type, value yamldoc.Value, keyAt position, path string) *entry {
	n := value.Node
	if _, null := n.(*ast.NullNode); null { // its token may be far below the key
		r.errorf(keyAt, "%s has no value", path)
		return nil
	}
	at := positionOf(n)
	written, ok := yamldoc.ScalarText(n)
	if !ok {
		r.errorf(at, "%s must be a single value", path)
		return nil
	}
	text, err := r.expand(written)
	if err != nil {
		r.errorf(at, "%s %s", path, err)
		return nil
	}
	if t.Kind == valuekind.Scalar && value.IsString {
		t = schema.String()
	}
	return r.convert(t, written, text, at, path)
}

// convert parses the expanded text of a value.
func (r *reader) convert(t *schema.Type, written, text string, at position, path string) *entry {
	if !r.spend(at, len(text)) {
		return nil
	}
	data, err := t.Parse(text)
	if err != nil {
		r.errorf(at, "%s %s%s", path, err, enumHint(t, written, text))
		return nil
	}
	e := r.newEntry(at)
	e.data = data
	e.written = written
	return e
}

// enumHint quotes a wrong word and suggests the nearest one. It quotes the word before
// expansion, because a variable may hold a secret.
func enumHint(t *schema.Type, written, text string) string {
	if t.Enum == nil {
		return ""
	}
	hint := fmt.Sprintf(", not %.60q", mask.URL(written))
	if best, near := nearest.Of(strings.ToLower(text), t.Enum); near {
		hint += fmt.Sprintf("; did you mean %q?", best)
	}
	return hint
}

// list returns nil if any item is invalid, so that later checks see no partial list.
func (r *reader) list(t *schema.Type, n ast.Node, keyAt position, path string) *entry {
	sequence, ok := n.(*ast.SequenceNode)
	if !ok {
		r.errorf(keyAt, "%s must be a list%s", path, listHint(n))
		return nil
	}
	items, written := []any{}, []string{}
	for _, item := range sequence.Values {
		if !r.spend(keyAt, 0) {
			return nil
		}
		if e := r.scalar(t, r.resolve(item), positionOf(item), "each item of "+path); e != nil {
			items, written = append(items, e.data), append(written, e.written)
		}
	}
	if len(items) < len(sequence.Values) {
		return nil
	}
	e := r.newEntry(positionOf(n))
	e.data = items
	e.written = formatList(written)
	return e
}

// sections reads a Repeated key. Like list, it returns nil if any item is invalid.
func (r *reader) sections(key schema.Key, n ast.Node, keyAt position, path string) *entry {
	sequence, ok := n.(*ast.SequenceNode)
	if !ok {
		r.errorf(keyAt, "%s must be a list of sections, for example [{%s: …}]", path, key.Keys[0].Name)
		return nil
	}
	errorsBefore := len(r.errs)
	items := []any{}
	for i, node := range sequence.Values {
		if !r.spend(keyAt, 0) {
			return nil
		}
		at, itemPath := positionOf(node), fmt.Sprintf("%s[%d]", path, i)
		item := r.section(key, r.resolve(node).Node, at, itemPath)
		if item == nil {
			continue
		}
		for _, child := range key.Keys {
			if child.Required && !item.has(child.Name) {
				r.errorf(at, "%s has no %s", itemPath, child.Name)
			}
		}
		items = append(items, item.plain())
	}
	if len(r.errs) > errorsBefore {
		return nil
	}
	e := r.newEntry(keyAt)
	e.data = items
	return e
}

// listHint shows how to write a string as a list.
func listHint(n ast.Node) string {
	text, _ := yamldoc.ScalarText(n)
	text = mask.URL(text)
	words := strings.Fields(text)
	if len(words) == 0 || len(text) > 200 {
		return ", for example [a, b]"
	}
	for i, word := range words {
		words[i] = strconv.Quote(strings.TrimSuffix(word, ","))
	}
	if strings.ContainsAny(text, `|&;<>"'`) { // a shell command line
		words = []string{"sh", "-c", strconv.Quote(text)}
	}
	return fmt.Sprintf(", not %q; write %s", text, formatList(words))
}

func join(path, key string) string {
	if path == "" || key == "" {
		return path + key
	}
	return path + "." + key
}
