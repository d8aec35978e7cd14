package rawjson

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// The functions of this file take valid JSON values without surrounding white space. For other input
// they return less, but do not fail.

// Elements iterates over the values of an array.
func Elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if len(array) == 0 || array[0] != '[' {
			return
		}
		for i := 0; i < len(array) && array[i] != ']'; { // i is at the bracket or a comma
			start := SkipSpace(array, i+1)
			end, ok := ScanValue(array, start)
			if !ok || !yield(array[start:end:end]) {
				return
			}
			i = SkipSpace(array, end)
		}
	}
}

// At returns the value at a path of member names and array indexes, or nil. Of several members with
// the same name, the last counts, as it does for a handler. gjson takes the first, so a job's key or type
// could differ from the value that its handler reads.
func At(value []byte, path ...string) []byte {
	for _, step := range path {
		switch {
		case len(value) == 0:
			return nil
		case value[0] == '{':
			value = member(value, step)
		default:
			value = element(value, step)
		}
	}
	return value
}

// SplitPath splits a path for At at the dots that no backslash precedes.
func SplitPath(text string) ([]string, error) {
	const dot = "\x00"
	path := strings.Split(strings.ReplaceAll(text, `\.`, dot), ".")
	for i, step := range path {
		if step == "" {
			return nil, errors.New("has an empty name in its path")
		}
		path[i] = strings.ReplaceAll(step, dot, ".")
	}
	return path, nil
}

func member(object []byte, name string) (value []byte) {
	var m Member
	for o := OpenObject(object, 0); o.Next(&m); {
		if string(m.Name(object)) == name {
			value = m.Value.Of(object)
		}
	}
	return value
}

func element(array []byte, index string) []byte {
	left, err := strconv.Atoi(index)
	if err != nil {
		return nil
	}
	for value := range Elements(array) {
		if left == 0 {
			return value
		}
		left--
	}
	return nil
}

// IsNull reports whether a value is absent or null.
func IsNull(value []byte) bool { return len(value) == 0 || value[0] == 'n' }

// Text returns the content of a string, or the text of a number or boolean. Other values give "".
func Text(value []byte) string {
	switch {
	case IsNull(value) || value[0] == '{' || value[0] == '[':
		return ""
	case value[0] == '"':
		return Unquote(value)
	}
	return string(value)
}

// DeeperThan reports whether a value has more than limit levels of objects and arrays.
func DeeperThan(value []byte, limit int) bool {
	if len(value) <= 2*limit || bytes.Count(value, []byte("{"))+bytes.Count(value, []byte("[")) <= limit {
		return false
	}
	depth := 0
	for i := 0; i < len(value) && depth <= limit; i++ {
		switch value[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case '"':
			end, _, _ := scanString(value, i)
			i = end - 1
		}
	}
	return depth > limit
}

// Container returns an object or array unchanged, and any other value as {"value": VALUE}.
func Container(value []byte) []byte {
	if value[0] == '{' || value[0] == '[' {
		return value
	}
	return slices.Concat([]byte(`{"value":`), value, []byte("}"))
}

// Trimmed returns a JSON text without its byte order mark and surrounding white space. ok is false
// unless it is one valid value.
func Trimmed(text []byte) (value []byte, ok bool) {
	value = bytes.Trim(TrimBOM(text), " \t\r\n")
	return value, Valid(value)
}

// AppendMember appends a member to the unterminated object in dst.
func AppendMember(dst []byte, name string, value []byte) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	dst = append(AppendString(dst, name), ':')
	return append(dst, value...)
}

// Members iterates over the names and values of an object.
func Members(object []byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		if len(object) == 0 || object[0] != '{' {
			return
		}
		var m Member
		for o := OpenObject(object, 0); o.Next(&m); {
			if !yield(string(m.Name(object)), m.Value.Of(object)) {
				return
			}
		}
	}
}

// Scalars iterates over the strings, numbers, booleans and nulls at any depth of a value. It leaves out
// the names of members.
func Scalars(value []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := 0; i < len(value); {
			if strings.IndexByte("{}[],: \t\r\n", value[i]) >= 0 {
				i++
				continue
			}
			end, ok := scanScalar(value, i)
			next := SkipSpace(value, end)
			isName := next < len(value) && value[next] == ':'
			if !ok || (!isName && !yield(value[i:end:end])) {
				return
			}
			i = next
		}
	}
}
