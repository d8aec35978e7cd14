package sim

import (
	"fmt"
	"reflect"

	"github.com/goconsumer/consumer/internal/host"
)

// The tests inside a feature's package cannot import package wiring, which imports that feature. They list the
// constructors that they need instead, and this file passes each its dependencies. Other tests use package wired.

// Service has the roles of a program, and the values that its features have added.
type Service struct {
	*host.Roles
	Parts []any
}

// Feature adds something to a program.
type Feature func(*Service) (host.Attachment, error)

// Part returns the part of a type.
func Part[T any](s *Service) T {
	for _, part := range s.Parts {
		if found, ok := part.(T); ok {
			return found
		}
	}
	panic(fmt.Sprintf("the program has no %s", reflect.TypeFor[T]()))
}

// With calls a feature's constructor, and attaches the result. The fields of Deps get the roles and the other parts.
// uses are the constructors of the features that it only calls. A program has one part of each type.
func With(constructor any, uses ...any) Feature {
	return func(s *Service) (host.Attachment, error) {
		for _, used := range uses {
			if _, err := s.build(used); err != nil {
				return host.Attachment{}, err
			}
		}
		part, err := s.build(constructor)
		if err != nil {
			return host.Attachment{}, err
		}
		if attachment, ok := part.(host.Attachment); ok {
			return attachment, nil
		}
		return part.(interface{ Attachment() host.Attachment }).Attachment(), nil
	}
}

// Attach adds features in order.
func (s *Service) Attach(features ...Feature) error {
	for _, feature := range features {
		attachment, err := feature(s)
		if err != nil {
			return err
		}
		s.Features.Attach(attachment)
	}
	return nil
}

func (s *Service) build(constructor any) (part any, err error) {
	function := reflect.ValueOf(constructor)
	for _, built := range s.Parts {
		if _, isAttachment := built.(host.Attachment); !isAttachment && reflect.TypeOf(built) == function.Type().Out(0) {
			return built, nil
		}
	}
	deps := reflect.New(function.Type().In(0)).Elem()
	for field, value := range deps.Fields() {
		if found := s.find(field); found.IsValid() {
			value.Set(found)
		}
	}
	results := function.Call([]reflect.Value{deps})
	err, _ = results[len(results)-1].Interface().(error)
	s.Parts = append(s.Parts, results[0].Interface())
	return results[0].Interface(), err
}

// find returns the role of the field's name, or else a part that fits, or else a part's field of that name.
func (s *Service) find(field reflect.StructField) reflect.Value {
	if role := reflect.ValueOf(*s.Roles).FieldByName(field.Name); role.IsValid() {
		return role
	}
	for _, part := range s.Parts {
		value := reflect.ValueOf(part)
		if value.Type().AssignableTo(field.Type) {
			return value
		}
		if inner := reflect.Indirect(value).FieldByName(field.Name); inner.IsValid() && inner.Type() == field.Type && !inner.IsZero() {
			return inner
		}
	}
	return reflect.Value{}
}
