// Package protobuf, for applications, registers handlers that take a generated Protobuf type:
//
//	protobuf.Handle(worker, "shop.Order", func(ctx context.Context, order *shoppb.Order) error { … })
//
// The messages come from a queue with a schema registry's decoder, or are plain Protobuf bodies on a
// queue with format.Raw. The package does not link the registry client.
package protobuf

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

// Handle is [consumer.Handle] for a pointer to a generated type, which [Unmarshal] fills. A message that
// does not fit waits for a deploy. For a null body, such as a tombstone, the handler gets nil.
func Handle[M proto.Message](w *consumer.Worker, pattern string, handler func(context.Context, M) error, middleware ...consumer.Middleware) {
	var run func(context.Context, json.RawMessage) error // stays nil for a nil handler, which the worker reports
	if handler != nil {
		run = func(ctx context.Context, _ json.RawMessage) error {
			message, err := Unmarshal[M](consumer.JobFrom(ctx))
			if err != nil {
				return jobresult.Misfit(err)
			}
			return handler(ctx, message)
		}
	}
	consumer.Handle(w, pattern, run, middleware...)
}

// Unmarshal returns a job's message, or nil for a null body. Errors do not quote the message.
//
// It reads the producer's bytes, so fields match by number and may have other names than in the
// producer's schema. An edited payload and a job without Protobuf bytes are read as JSON, where fields
// match by name.
func Unmarshal[M proto.Message](job *consumer.Job) (M, error) {
	var none M
	message := none.ProtoReflect().New().Interface()
	err := unmarshal(job, message)
	switch {
	case errors.Is(err, errNull):
		return none, nil
	case err != nil:
		return none, fmt.Errorf("the message does not fit %s: %w", message.ProtoReflect().Descriptor().FullName(), err)
	}
	return message.(M), nil
}

var errNull = errors.New("null body")

func unmarshal(job *consumer.Job, message proto.Message) error {
	original, hasOriginal := encodedByRegistry(job)
	if hasOriginal && !job.Edited() {
		return proto.Unmarshal(original, message)
	}
	if body, ok := rawBody(job); ok {
		return unmarshalRaw(body, message)
	}
	before := message.ProtoReflect().New()
	options := proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true}
	if options.Unmarshal(original, before.Interface()) != nil { // perhaps the reason for the edit
		proto.Reset(before.Interface())
	}
	if err := readObject(job.Payload, message.ProtoReflect(), before); err != nil {
		return err
	}
	return proto.CheckInitialized(message)
}

// encodedByRegistry returns the original body without its schema id, if its schema is a Protobuf one.
func encodedByRegistry(job *consumer.Job) (data []byte, ok bool) {
	offset, err := strconv.ParseUint(string(job.Meta.Get("protobufOffset")), 10, 64)
	origin := job.Origin()
	if err != nil || origin == nil || offset > uint64(len(origin.Body)) {
		return nil, false
	}
	return origin.Body[offset:], true
}

// rawBody returns the member base64 of a payload that wraps a body; see core.Origin.Payload.
func rawBody(job *consumer.Job) (base64 []byte, ok bool) {
	if job.Origin() == nil || job.Meta.Get("schema") != nil {
		return nil, false
	}
	for name, value := range rawjson.Members(job.Payload) {
		switch name {
		case "base64":
			base64 = value
		case "value":
		default:
			return nil, false
		}
	}
	return base64, base64 != nil
}

func unmarshalRaw(base64 []byte, message proto.Message) error {
	var data []byte
	switch {
	case rawjson.IsNull(base64):
		return errNull
	case json.Unmarshal(base64, &data) != nil:
		return errors.New(`the payload's member "base64" is not base64`)
	case len(data) > 0 && data[0] == 0:
		return errors.New("it starts with a zero byte, like a schema id: configure the schema registry")
	}
	return proto.Unmarshal(data, message)
}
