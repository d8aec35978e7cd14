// Package jsonloss finds the parts of a Go value that encoding/json accepts but cannot carry to a reader.
package jsonloss

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// Check returns an error that names the first field whose value would not arrive: an unexported field, or one that holds
// an interface with methods. It passes over zero fields, those tagged json:"-", the types of package sync, Protobuf messages and
// types with their own encoding. The value must have been marshalled, which rules out cycles.
func Check(value any) error {
	if value == nil {
		return nil
	}
	v := reflect.ValueOf(value)
	return check(v, place{owner: v.Type()})
}

// place is the struct field that holds a value. The field is empty above the first struct.
type place struct {
	owner reflect.Type
	field string
}

func (p place) String() string {
	if p.field == "" {
		return "an element of " + p.owner.String()
	}
	return fmt.Sprintf("the field %s of %s", p.field, p.owner)
}

func check(v reflect.Value, at place) error {
	shape := shapeOf(v.Type())
	if shape.isSafe || v.IsZero() {
		return nil
	}
	switch v.Kind() {
	case reflect.Interface:
		if v.Type().NumMethod() > 0 {
			return fmt.Errorf("%s has the interface type %s, which JSON cannot decode: use a concrete type, or leave it out with the tag `json:\"-\"`", at, v.Type())
		}
		return check(v.Elem(), at)
	case reflect.Pointer:
		return check(v.Elem(), at)
	case reflect.Struct:
		return checkFields(v, shape.fields)
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if err := check(entries.Value(), at); err != nil {
				return err
			}
		}
	default: // a slice or an array
		for i := range v.Len() {
			if err := check(v.Index(i), at); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkFields(v reflect.Value, fields []reflect.StructField) error {
	for _, f := range fields {
		value, at := v.Field(f.Index[0]), place{owner: v.Type(), field: f.Name}
		if isHidden(f) && !value.IsZero() {
			return fmt.Errorf("%s is unexported, so its value would be lost: export it, or leave it out with the tag `json:\"-\"`", at)
		}
		if err := check(value, at); err != nil {
			return err
		}
	}
	return nil
}

// isHidden is false for an embedded struct, whose exported fields are promoted. JSON cannot decode into an
// embedded pointer to an unexported one.
func isHidden(f reflect.StructField) bool {
	return !f.IsExported() && (!f.Anonymous || f.Type.Kind() != reflect.Struct)
}

// shape is what check needs to know of a type.
type shape struct {
	// isSafe means that every value of the type arrives.
	isSafe bool
	// fields has those fields of a struct that can lose something.
	fields []reflect.StructField
}

// shapes caches the *shape of each type, so that an ordinary payload costs one lookup.
var shapes sync.Map

func shapeOf(t reflect.Type) *shape {
	known, isKnown := shapes.Load(t)
	if !isKnown {
		known, _ = shapes.LoadOrStore(t, describe(t, nil))
	}
	return known.(*shape)
}

// describe takes the types that contain t. One that contains itself is not taken for safe, so its values are walked.
func describe(t reflect.Type, outer []reflect.Type) *shape {
	if slices.Contains(outer, t) {
		return &shape{}
	}
	outer = append(outer, t)
	switch {
	case t.Kind() == reflect.Interface:
		return &shape{}
	case hasOwnEncoding(t):
		return &shape{isSafe: true}
	case slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, t.Kind()):
		return &shape{isSafe: describe(t.Elem(), outer).isSafe}
	case t.Kind() != reflect.Struct:
		return &shape{isSafe: true}
	}
	var fields []reflect.StructField
	for f := range t.Fields() {
		isLeftOut := f.Name == "_" || f.Tag.Get("json") == "-" || isSync(f.Type)
		if !isLeftOut && (isHidden(f) || !describe(f.Type, outer).isSafe) {
			fields = append(fields, f)
		}
	}
	return &shape{isSafe: fields == nil, fields: fields}
}

// protobufMessage is a method of all generated messages. Their unexported fields are caches.
type protobufMessage interface{ ProtoMessage() }

func hasOwnEncoding(t reflect.Type) bool {
	encodings := []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[protobufMessage](),
	}
	return slices.ContainsFunc(encodings, reflect.PointerTo(t).Implements)
}

func isSync(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath() == "sync"
}
