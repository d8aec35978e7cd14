package yamldoc

import (
	"encoding/json"
	"reflect"
	"strings"
)

// Shape says which values of a document are text and which are whole numbers, however they are
// written. A nil Shape leaves that to the way in which each value is written.
type Shape struct {
	isText, isInteger bool
	// members has the shapes of a struct's fields.
	members map[string]*Shape
	// element is the shape of the elements of a list or map.
	element *Shape
}

// ShapeOf returns the shape of a type that encoding/json decodes. The type must not be recursive.
func ShapeOf(t reflect.Type) *Shape {
	if t == reflect.TypeFor[json.RawMessage]() {
		return nil
	}
	switch t.Kind() {
	case reflect.String:
		return &Shape{isText: true}
	case reflect.Int, reflect.Int64:
		return &Shape{isInteger: true}
	case reflect.Pointer:
		return ShapeOf(t.Elem())
	case reflect.Slice, reflect.Map:
		return &Shape{element: ShapeOf(t.Elem())}
	case reflect.Struct:
		s := &Shape{members: map[string]*Shape{}}
		for _, field := range reflect.VisibleFields(t) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name != "" {
				s.members[name] = ShapeOf(field.Type)
			}
		}
		return s
	default:
		return nil
	}
}

// of returns the shape of a member, or with "" that of a list's items.
func (s *Shape) of(name string) *Shape {
	switch {
	case s == nil:
		return nil
	case s.members != nil:
		return s.members[name]
	}
	return s.element
}
