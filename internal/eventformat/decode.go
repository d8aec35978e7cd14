package eventformat

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"unicode/utf8"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/cloudevents"
	"github.com/goconsumer/consumer/internal/base/rawjson"
)

// Decoder returns the decoder of a subscriber, or nil for envelopes. Like any format's decoder, it belongs inside a
// format.Mapping, which decompresses, and gives a raw event without a type the default type or its route.
//
// It also reads envelopes, so that a topic can change its format while events wait.
func (f Format) Decoder() core.Decoder {
	if f.isEnvelope() {
		return nil
	}
	return decoder{format: f}
}

// decoder is comparable, so that a reload can tell whether it has changed.
type decoder struct{ format Format }

// Decode implements core.Decoder.
func (d decoder) Decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	if d.format.Name == Raw {
		return d.raw(m)
	}
	job, err := cloudevents.Decoder().Decode(ctx, m)
	if err != nil {
		if job, ok := fromEnvelope(m.Body); ok {
			return job, nil
		}
		return nil, err
	}
	var meta metaBuilder
	d.addText(&meta, m.Headers)
	meta.setKey(m.Key)
	d.addText(&meta, core.FieldsOf(job.Meta.Get(attributesMember)))
	for name, value := range rawjson.Members(job.Meta.JSON()) {
		if name != "idempotencyKey" || !meta.has(name) { // The publisher's own key outranks the source and id.
			meta.set(name, value)
		}
	}
	job.Meta, err = meta.build()
	return job, err
}

func (d decoder) raw(m *core.Origin) (*core.Job, error) {
	jobType := nameIn(m.Headers, d.format.typeHeader())
	if jobType == "" {
		if job, ok := fromEnvelope(m.Body); ok {
			return job, nil
		}
	}
	var meta metaBuilder
	d.addText(&meta, m.Headers)
	meta.setKey(cmp.Or(m.Key, m.Headers.Text(keyHeader)))
	built, err := meta.build()
	return &core.Job{
		Type:    cmp.Or(jobType, nameIn(m.Properties, "type")),
		ID:      cmp.Or(nameIn(m.Headers, d.format.idHeader()), nameIn(m.Properties, "message_id")),
		Payload: m.Payload(),
		Meta:    built,
	}, err
}

// addText adds the fields that a publisher could have had as members of meta.
func (d decoder) addText(meta *metaBuilder, fields core.Fields) {
	for _, field := range fields {
		name := field.Name
		isText := field.Value != nil && !field.JSON && utf8.Valid(field.Value) && utf8.ValidString(name)
		isTaken := isInternal(name) || optionOf(name) != "" || d.format.isOwnHeader(name) || isTransportHeader(name)
		if isText && !isTaken {
			meta.set(name, field.AppendJSON(nil))
		}
	}
}

// nameIn returns a field as a type or an ID. Like a format.Mapping, it writes binary data in hex.
func nameIn(fields core.Fields, name string) string {
	field, _ := fields.Find(name)
	if !utf8.Valid(field.Value) || bytes.IndexByte(field.Value, 0) >= 0 {
		return hex.EncodeToString(field.Value)
	}
	return string(field.Value)
}

// fromEnvelope returns a new job for an event in the format job. Anybody can write to a topic, so the job has none of
// the members that consumer trusts.
func fromEnvelope(body []byte) (job *core.Job, ok bool) {
	if !bytes.Contains(body, []byte(`"jobType"`)) {
		return nil, false
	}
	envelope, err := core.Decode(body)
	if err != nil || envelope.ID == "" {
		return nil, false
	}
	var meta metaBuilder
	for name, value := range rawjson.Members(envelope.Meta.JSON()) {
		if !isInternal(name) {
			meta.set(name, value)
		}
	}
	job = &core.Job{Type: envelope.Type, ID: envelope.ID, Payload: envelope.Payload, MaxAttempts: envelope.MaxAttempts, CreatedAt: envelope.CreatedAt}
	job.Meta, err = meta.build()
	return job, err == nil
}
