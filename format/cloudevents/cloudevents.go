// Package cloudevents, for applications, reads CloudEvents in binary mode and in structured mode with the JSON
// format.
//
// A job has the event's type and id, and its data as the payload. All attributes are in
// meta.cloudevents. Both modes give the same job.
package cloudevents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/internal/content"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/transport"
)

// Format returns format: cloudevents for config files.
func Format() format.Format {
	return format.Format{Name: "cloudevents", Configure: func(transport.Process) core.Decoder { return Decoder() }}
}

// Decoder returns the decoder of CloudEvents.
func Decoder() core.Decoder { return core.DecoderFunc(decode) }

// event is a CloudEvent in either mode.
type event struct {
	attributes core.Fields
	payload    []byte // nil without data
}

func decode(ctx context.Context, m *core.Origin) (*core.Job, error) {
	e, err := read(ctx, m)
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"specversion", "type", "source", "id"} {
		if field, _ := e.attributes.Find(name); len(field.Value) == 0 {
			return nil, fmt.Errorf("not a CloudEvent: it has no attribute %s", name)
		}
	}
	job := &core.Job{Type: e.attributes.Text("type"), ID: e.attributes.Text("id"), Payload: e.payload}
	if m.Timestamp.IsZero() {
		if at, ok := rawjson.ISOTime(e.attributes.Text("time")); ok {
			job.CreatedAt = at.Unix()
		}
	}
	errs := []error{
		job.Meta.Set("cloudevents", e.attributes.AppendJSON(make([]byte, 0, 256))),
		// An id is only unique within its source, which cannot contain a space.
		job.Meta.Set("idempotencyKey", rawjson.AppendString(make([]byte, 0, 128), e.attributes.Text("source")+" "+job.ID)),
	}
	for _, extension := range [...]struct{ attribute, member string }{
		{"partitionkey", "partitionKey"}, {"traceparent", "traceparent"}, {"tracestate", "tracestate"},
	} {
		if value := e.attributes.Text(extension.attribute); value != "" {
			errs = append(errs, job.Meta.Set(extension.member, rawjson.AppendString(nil, value)))
		}
	}
	return job, errors.Join(errs...)
}

// read tells the modes apart. Not every producer gives a structured event its content type.
func read(ctx context.Context, m *core.Origin) (event, error) {
	contentType := contentTypeOf(m)
	media := strings.ToLower(contentType)
	attributes := headerAttributes(m.Headers)
	switch {
	case strings.HasPrefix(media, "application/cloudevents-batch"):
		return event{}, errors.New("a batch of CloudEvents cannot be one job: publish each event as a message")
	case strings.HasPrefix(media, "application/cloudevents") || attributes.Text("specversion") == "":
		return readStructured(m.Body)
	}
	if contentType != "" {
		attributes = append(attributes, core.Field{Name: "datacontenttype", Value: []byte(contentType)})
	}
	payload, err := payloadOf(ctx, m, contentType)
	return event{attributes: attributes, payload: payload}, err
}

func contentTypeOf(m *core.Origin) string {
	i := slices.IndexFunc(m.Headers, func(h core.Field) bool { return strings.EqualFold(h.Name, "content-type") })
	if i >= 0 {
		return string(m.Headers[i].Value)
	}
	return m.Properties.Text("content_type")
}

// headerAttributes returns the attributes of binary mode. The prefixes are those of the Kafka, RabbitMQ
// and AMQP 1.0 bindings.
func headerAttributes(headers core.Fields) core.Fields {
	attributes := make(core.Fields, 0, len(headers)+1)
	for _, h := range headers {
		for _, prefix := range [...]string{"ce_", "ce-", "cloudevents_", "cloudevents:"} {
			if len(h.Name) > len(prefix) && strings.EqualFold(h.Name[:len(prefix)], prefix) {
				h.Name = strings.ToLower(h.Name[len(prefix):])
				attributes = append(attributes, h)
				break
			}
		}
	}
	return attributes
}

// payloadOf returns the data of binary mode as a payload. Without a content type, it is JSON if it can be.
func payloadOf(ctx context.Context, data *core.Origin, contentType string) ([]byte, error) {
	if len(data.Body) == 0 {
		return nil, nil
	}
	if contentType != "" {
		return content.Payload(ctx, data, contentType)
	}
	if !bytes.HasPrefix(data.Body, []byte("{")) { // Payload checks an object.
		if value, ok := rawjson.Trimmed(data.Body); ok {
			return rawjson.Container(value), nil
		}
	}
	return data.Payload(), nil
}

func readStructured(body []byte) (event, error) {
	object, ok := rawjson.Trimmed(body)
	if !ok || object[0] != '{' {
		return event{}, errors.New("not a CloudEvent: it has no header ce_specversion, and its body is not a JSON object")
	}
	var data, encoded []byte
	attributes := []byte{'{'}
	for name, value := range rawjson.Members(object) {
		switch name {
		case "data":
			data = value
		case "data_base64":
			encoded = value
		default:
			attributes = rawjson.AppendMember(attributes, name, value)
		}
	}
	e := event{attributes: core.FieldsOf(append(attributes, '}'))}
	contentType := e.attributes.Text("datacontenttype")
	// Nothing has converted the data inside the event.
	unconverted := context.Background()
	var err error
	switch {
	case !rawjson.IsNull(encoded):
		decoded, invalid := base64.StdEncoding.DecodeString(rawjson.Text(encoded))
		if invalid != nil || encoded[0] != '"' {
			return event{}, errors.New("the CloudEvent's data_base64 is not base64")
		}
		e.payload, err = payloadOf(unconverted, &core.Origin{Body: decoded}, cmp.Or(contentType, "application/octet-stream"))
	case rawjson.IsNull(data):
		return e, nil
	case data[0] == '"' && contentType != "" && !content.IsJSON(contentType):
		e.payload, err = payloadOf(unconverted, &core.Origin{Body: []byte(rawjson.Unquote(data))}, contentType)
	default:
		e.payload = rawjson.Container(data)
	}
	return e, err
}
