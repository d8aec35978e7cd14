package rawjson

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// EmptyListsToObjects returns a copy of raw in which [] is replaced by {} wherever t expects a
// struct or map. PHP encodes both as []. raw must be valid JSON; it is scanned once.
func EmptyListsToObjects(raw []byte, t reflect.Type) (fixed []byte, changed bool) {
	w := emptyListWalk{json: slices.Clone(raw)}
	w.value(SkipSpace(raw, 0), t)
	return w.json, w.changed
}

type emptyListWalk struct {
	json    []byte
	changed bool
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

// value visits the value at i, whose target type is t, and returns the index after it. A nil t
// skips the value.
func (w *emptyListWalk) value(i int, t reflect.Type) (end int) {
	for t != nil && t.Kind() == reflect.Pointer && !t.Implements(unmarshaler) {
		t = t.Elem()
	}
	if t == nil || t.Implements(unmarshaler) || reflect.PointerTo(t).Implements(unmarshaler) {
		end, _ = ScanValue(w.json, i)
		return end
	}
	switch w.json[i] {
	case '{':
		return w.object(i, t)
	case '[':
		return w.list(i, t)
	}
	end, _ = scanScalar(w.json, i)
	return end
}

func (w *emptyListWalk) list(i int, t reflect.Type) (end int) {
	first := SkipSpace(w.json, i+1)
	if w.json[first] == ']' {
		if t.Kind() == reflect.Struct || t.Kind() == reflect.Map {
			w.json[i], w.json[first] = '{', '}'
			w.changed = true
		}
		return first + 1
	}
	var element reflect.Type
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Array {
		element = t.Elem()
	}
	for i = first; ; i = SkipSpace(w.json, i+1) {
		i = SkipSpace(w.json, w.value(i, element))
		if w.json[i] == ']' {
			return i + 1
		}
	}
}

func (w *emptyListWalk) object(i int, t reflect.Type) (end int) {
	i = SkipSpace(w.json, i+1)
	for w.json[i] != '}' {
		keyEnd, _, _ := scanString(w.json, i)
		key := Unquote(w.json[i:keyEnd])
		i = SkipSpace(w.json, SkipSpace(w.json, keyEnd)+1) // skip the colon
		i = SkipSpace(w.json, w.value(i, memberType(t, key)))
		if w.json[i] == ',' {
			i = SkipSpace(w.json, i+1)
		}
	}
	return i + 1
}

// memberType returns the type that encoding/json decodes member key of t into, or nil if it
// ignores the member.
func memberType(t reflect.Type, key string) reflect.Type {
	if t.Kind() == reflect.Map {
		return t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	var folded reflect.Type
	for _, field := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case !field.IsExported() || name == "-":
			continue
		case name == "" && field.Anonymous: // VisibleFields also lists its promoted fields
			continue
		case name == "":
			name = field.Name
		}
		if name == key {
			return field.Type
		}
		if folded == nil && strings.EqualFold(name, key) {
			folded = field.Type
		}
	}
	return folded
}
