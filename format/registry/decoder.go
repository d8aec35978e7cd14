package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/internal/content"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

type decoder struct {
	*Registry
	inner core.Decoder
}

func (d *decoder) Decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	body, err := d.decodeBody(ctx, m)
	if err != nil {
		return nil, err
	}
	key, err := d.keys.decode(ctx, m)
	if err != nil {
		return nil, err
	}
	job, err := d.callInner(ctx, m, body.json, key)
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

// Check serves consumer doctor. It asks for an id that is unlikely to exist, which needs no more
// permission than decoding does.
func (d *decoder) Check(ctx context.Context) (service string, err error) {
	probe := &core.Origin{Body: []byte{0, 0x7f, 0xff, 0xff, 0xff}}
	_, err = d.decodeBody(ctx, probe)
	if !errors.Is(err, core.ErrDecodeLater) {
		err = ctx.Err()
	}
	return "the schema registry", err
}

// decodeBody returns a JSON object or array, or the zero value for a null body.
func (d *decoder) decodeBody(ctx context.Context, m *core.Origin) (value, error) {
	if m.Body == nil {
		return value{}, nil
	}
	f, err := readFrame(m, m.Body, valueHeader)
	if err != nil {
		return value{}, err
	}
	body, err := d.schemas.convert(ctx, f)
	if isOutage(err) && f.id.topic != "" {
		return value{}, fmt.Errorf("schema %s: %w", f.id, err)
	}
	if err != nil {
		return value{}, err
	}
	body.json = rawjson.Container(body.json)
	return body, nil
}

// callInner decodes a copy of m with another body and, unless it is nil, another key.
func (d *decoder) callInner(ctx context.Context, m *core.Origin, body, key []byte) (*core.Job, error) {
	if body != nil && d.inner == format.Raw() { // saves the copy and a scan of the body
		return &core.Job{Payload: body}, nil
	}
	converted := *m
	converted.Body = body
	if key != nil {
		converted.Key = string(key)
	}
	job, err := d.inner.Decode(content.Converted(ctx), &converted)
	// The inner decoder may have added headers and properties.
	m.Headers = converted.Headers
	m.Properties = converted.Properties
	return job, err
}

func setSchema(meta *core.Meta, body value, bodySize int) error {
	if body.unions != nil {
		text := fmt.Appendf(nil, `{"id":%s,"name":%s,"unions":%s}`, body.schema.idJSON, rawjson.AppendString(nil, body.name), body.unions)
		return meta.Set("schema", json.RawMessage(text))
	}
	described, err := body.schema.metaOf(body.name)
	if err != nil {
		return err
	}
	if string(meta.JSON()) == "{}" {
		*meta = *described
	} else {
		err = meta.Set("schema", json.RawMessage(described.Get("schema")))
	}
	if err != nil || body.schema.proto == nil {
		return err
	}
	// Package protobuf reads this offset to find the message in the original body.
	return meta.Set("protobufOffset", bodySize-body.protobufSize)
}

// metaOf returns a meta with only the member schema, for one of the schema's types. It is kept, because
// building it costs more than converting a small record.
func (s *schema) metaOf(name string) (*core.Meta, error) {
	if meta, ok := s.metas.Load(name); ok {
		return meta.(*core.Meta), nil
	}
	meta := new(core.Meta)
	text := fmt.Appendf(nil, `{"id":%s,"name":%s}`, s.idJSON, rawjson.AppendString(nil, name))
	if err := meta.Set("schema", json.RawMessage(text)); err != nil {
		return nil, err
	}
	s.metas.Store(name, meta)
	return meta, nil
}
