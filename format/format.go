// Package format, for applications and plug-in authors, defines how a message format plugs into consumer, and
// maps the parts of any message to a job. Its subpackages read CloudEvents, Debezium, Celery and schema
// registry messages.
//
// In Go, a queue takes a consumer.Decoder and a [Mapping]. For config files, a [Format] is one value that
// brings its name, its YAML keys and its decoder:
//
//	cli.Main(cli.Options{Formats: []format.Format{acme.Format()}})
package format

import (
	"context"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/internal/content"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

// Format describes one kind of message to the config loader. It has a Name and either Configure or Wrap.
// Neither of them may wait for a service. A reload restarts a process when the value of one of the Keys
// has changed.
type Format struct {
	// Name is the value of a process's format key. With Wrap, it is the name of the key among Keys that
	// turns the format on.
	Name string
	// Keys are added to the keys of a process in the config file.
	Keys []schema.Key
	// Configure validates one process and returns its decoder.
	Configure func(transport.Process) core.Decoder
	// Wrap is for an encoding that combines with any format, such as Avro. It returns a decoder that
	// converts a message and passes it to inner.
	Wrap func(p transport.Process, inner core.Decoder) core.Decoder
}

// Raw returns the decoder of format: raw. Its jobs have the payload of [core.Origin.Payload], and get
// their type from a [Mapping].
func Raw() core.Decoder { return raw{} }

type raw struct{}

func (raw) Decode(_ context.Context, m *core.Origin) (*core.Job, error) {
	return &core.Job{Payload: m.Payload()}, nil
}

// typed is raw for a body whose content type is known.
type typed struct{ contentType source }

func (t typed) Decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	contentType := textOf(t.contentType(m, &core.Job{}))
	if contentType == "" || len(m.Body) == 0 {
		return raw{}.Decode(ctx, m)
	}
	payload, err := content.Payload(ctx, m, contentType)
	return &core.Job{Payload: payload}, err
}
