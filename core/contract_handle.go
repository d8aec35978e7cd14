package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/jobrun"
)

// Handle registers a typed handler, whose payload is unmarshalled into P. A payload that cannot be
// unmarshalled is a jobresult.Misfit. PHP encodes an empty object as [], so an empty array
// is accepted for a struct or map at any depth. If P is []byte, it receives the raw JSON, as in
// NewJob.
func Handle[P any](r *Registry, pattern string, h func(ctx context.Context, payload P) error, mw ...Middleware) error {
	if h == nil {
		return r.Handle(pattern, nil, mw...)
	}
	return r.Handle(pattern, func(ctx context.Context, job *Job) error {
		var payload P
		if err := unmarshalPayload(job.Payload, &payload); err != nil {
			return &Result{Status: StatusFail, Err: err, Nuance: jobrun.Misfit}
		}
		return h(ctx, payload)
	}, mw...)
}

// unmarshalPayload takes a pointer. It is not generic, because each package with a handler would compile it.
func unmarshalPayload(raw []byte, payload any) error {
	if text, ok := payload.(*[]byte); ok {
		*text = bytes.Clone(raw)
		return nil
	}
	err := json.Unmarshal(raw, payload)
	if err == nil {
		return nil
	}
	value := reflect.ValueOf(payload).Elem()
	if isNilPayload(raw, value.Type(), err) {
		value.SetZero()
		return nil
	}
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Value == "array" {
		if fixed, changed := rawjson.EmptyListsToObjects(raw, value.Type()); changed {
			value.SetZero()
			err = json.Unmarshal(fixed, payload)
		}
	}
	if err != nil {
		return describeMismatch(rawjson.WithoutData(err, payload), value.Type())
	}
	return nil
}

// isNilPayload reports whether decoding into a slice or pointer failed only because an
// envelope stores a nil or missing payload as {}.
func isNilPayload(raw []byte, into reflect.Type, err error) bool {
	_, mismatch := errors.AsType[*json.UnmarshalTypeError](err)
	return mismatch && string(raw) == "{}" && (into.Kind() == reflect.Slice || into.Kind() == reflect.Pointer)
}

// describeMismatch omits the text of other errors, because custom unmarshallers can quote payload data.
func describeMismatch(err error, into reflect.Type) error {
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return fmt.Errorf("payload does not fit %v (%T)", into, err)
	}
	if mismatch.Field == "" {
		return fmt.Errorf("payload is of JSON type %s, which does not fit %v", mismatch.Value, mismatch.Type)
	}
	return fmt.Errorf("payload field %q is of JSON type %s, which does not fit %v", mismatch.Field, mismatch.Value, mismatch.Type)
}
