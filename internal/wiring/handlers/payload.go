package handlers

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/goconsumer/consumer/internal/base/warn"
)

// warnOfHiddenFields warns of a payload type that loses all its data in JSON. payload may be nil.
func warnOfHiddenFields(log *warn.Log, payload reflect.Type) {
	if payload != nil && payload.Kind() == reflect.Pointer {
		payload = payload.Elem()
	}
	if payload != nil && hidesAllFields(payload) {
		log.Warn("payload.empty", fmt.Sprintf("%s has only unexported fields, so it arrives empty: start their names with a capital letter", payload))
	}
}

func hidesAllFields(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	pointer := reflect.PointerTo(t)
	if pointer.Implements(reflect.TypeFor[json.Marshaler]()) || pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return false
	}
	fields := reflect.VisibleFields(t)
	hasData := slices.ContainsFunc(fields, func(f reflect.StructField) bool { return f.Name != "_" && f.Type.Size() > 0 })
	return hasData && !slices.ContainsFunc(fields, reflect.StructField.IsExported)
}
