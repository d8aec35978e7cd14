package registry

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/rawjson"
)

type decoder struct {
	*Registry
	inner core.Decoder
}

func (d *decoder) Decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	converted := *m
	var body value
	if m.Body != nil {
		var err error
		body, err = d.decodeBody(ctx, m)
		if err != nil {
			return nil, err
		}
		converted.Body = asContainer(body.json)
	}
	key, err := d.keys.decode(ctx, m)
	if err != nil {
		return nil, err
	}
	if key != nil {
		converted.Key = string(key)
	}

	job, err := d.inner.Decode(ctx, &converted)
	m.Headers, m.Properties = converted.Headers, converted.Properties // inner may add some
	if err != nil || job == nil {
		return nil, err
	}
	if m.Body != nil {
		err = setSchema(&job.Meta, body, len(m.Body))
	}
	if key != nil {
		err = errors.Join(err, job.Meta.Set("key", json.RawMessage(key)))
	}
	return job, err
}

func (d *decoder) decodeBody(ctx context.Context, m *core.Origin) (value, error) {
	f, err := readFrame(m.Body, m.Headers, valueHeader)
	if err != nil {
		return value{}, err
	}
	s, err := d.schemas.load(ctx, f.id)
	if err != nil {
		return value{}, err
	}
	return s.convert(f)
}

func asContainer(text []byte) []byte {
	if text[0] == '{' || text[0] == '[' {
		return text
	}
	return slices.Concat([]byte(`{"value":`), text, []byte("}"))
}

func setSchema(meta *core.Meta, body value, bodySize int) error {
	text := make([]byte, 0, len(body.schema.idJSON)+len(body.name)+len(`{"id":,"name":""}`))
	text = append(text, `{"id":`...)
	text = append(text, body.schema.idJSON...)
	text = append(text, `,"name":`...)
	text = append(rawjson.AppendString(text, body.name), '}')
	err := meta.Set("schema", json.RawMessage(text))
	if err != nil || body.schema.proto == nil {
		return err
	}
	return meta.Set("protobufOffset", bodySize-body.protobufSize) // for package protobuf
}
