package core

import (
	"reflect"
	"testing"
)

// The parts are the pointer fields of Engine, except for the helpers without mutable state.
func TestNoPartRefersToAnotherPartOrTheEngine(t *testing.T) {
	t.Parallel()
	engine := reflect.TypeFor[Engine]()
	shared := map[string]bool{"settings": true, "decoder": true, "events": true, "stages": true}
	parts := map[reflect.Type]bool{reflect.PointerTo(engine): true}
	for field := range engine.Fields() {
		if field.Type.Kind() == reflect.Pointer && !shared[field.Name] {
			parts[field.Type] = true
		}
	}
	for owner := range engine.Fields() {
		if owner.Type.Kind() != reflect.Pointer {
			continue
		}
		for _, field := range reflect.VisibleFields(owner.Type.Elem()) {
			if parts[field.Type] {
				t.Errorf("%s has the field %s of type %s; give it a link instead", owner.Name, field.Name, field.Type)
			}
		}
	}
}

func TestEveryLinkIsConnected(t *testing.T) {
	t.Parallel()
	engine := reflect.ValueOf(benchmarkEngine(t, newMemorySource(0), 1)).Elem()
	for owner, part := range engine.Fields() {
		if part.Kind() != reflect.Pointer {
			continue
		}
		for _, field := range reflect.VisibleFields(part.Type().Elem()) {
			isLink := field.Type.Kind() == reflect.Func && len(field.Index) > 1
			if isLink && part.Elem().FieldByIndex(field.Index).IsNil() {
				t.Errorf("the link %s of %s is nil", field.Name, owner.Name)
			}
		}
	}
}
