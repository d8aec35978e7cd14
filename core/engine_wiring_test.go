package core

import (
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// The parts are the pointer fields of Engine, except for the helpers without mutable state.
func TestNoPartCanReachTheStateOfAnotherPartOrTheEngine(t *testing.T) {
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

// linksOf returns the links of an engine's parts, by names such as "fetcher.pauseLane".
func linksOf(engine *Engine) map[string]reflect.Value {
	links := map[string]reflect.Value{}
	for owner, part := range reflect.ValueOf(engine).Elem().Fields() {
		if part.Kind() != reflect.Pointer {
			continue
		}
		group := part.Elem().FieldByName(owner.Name + "Links")
		if !group.IsValid() {
			continue
		}
		for field, link := range group.Fields() {
			links[owner.Name+"."+field.Name] = link
		}
	}
	return links
}

func TestEveryLinkIsConnected(t *testing.T) {
	t.Parallel()
	links := linksOf(benchmarkEngine(t, newMemorySource(0), 1))
	if len(links) == 0 {
		t.Fatal("no part has a struct of links")
	}
	for name, link := range links {
		if link.IsNil() {
			t.Errorf("the link %s is nil", name)
		}
	}
}

func TestFunctionLinksAreNamedAfterTheMethodThatTheyCall(t *testing.T) {
	t.Parallel()
	for name, link := range linksOf(benchmarkEngine(t, newMemorySource(0), 1)) {
		if link.Kind() != reflect.Func || link.IsNil() {
			continue
		}
		_, field, _ := strings.Cut(name, ".")
		// The compiler adds "-fm" to the name of a method value.
		target := strings.TrimSuffix(runtime.FuncForPC(link.Pointer()).Name(), "-fm")
		if !strings.HasSuffix(target, "."+field) {
			t.Errorf("the link %s calls %s", name, target)
		}
	}
}
