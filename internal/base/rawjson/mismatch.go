package rawjson

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
)

// WithoutData takes the document's values and map keys out of a [json.UnmarshalTypeError], so that it
// can be logged. The error is from decoding into the pointer target. Its Field keeps the names of struct fields.
func WithoutData(err error, target any) error {
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		mismatch.Value, _, _ = strings.Cut(mismatch.Value, " ") // "number 300" quotes the value
		mismatch.Field = structFields(mismatch.Field, reflect.TypeOf(target))
		mismatch.Err = nil
	}
	return err
}

// structFields drops the indexes of a dotted path. It ends the path at a map, whose keys may contain dots.
func structFields(path string, t reflect.Type) string {
	var fields []string
	for name := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if t.Kind() == reflect.Slice || t.Kind() == reflect.Array {
			t = t.Elem()
			continue
		}
		if t.Kind() != reflect.Struct {
			break
		}
		t = memberType(t, name)
		if t == nil {
			break
		}
		fields = append(fields, name)
	}
	return strings.Join(fields, ".")
}
