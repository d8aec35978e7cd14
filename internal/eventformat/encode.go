package eventformat

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/brokerops"
)

const jsonType = "application/json"

// Port returns a port that takes envelopes, and passes them to a topic's port in the format.
func (f Format) Port(topic core.PublishPort) core.PublishPort {
	if f.isEnvelope() {
		return topic
	}
	return &port{PublishPort: topic, format: f}
}

type port struct {
	core.PublishPort
	format Format
}

// Publish implements core.PublishPort. It sends nothing if the format cannot carry one of the jobs.
func (p *port) Publish(ctx context.Context, msgs []core.Message) []error {
	events := make([]core.Message, 0, len(msgs))
	errs := brokerops.Refuse(msgs, func(m core.Message) error {
		event, err := p.format.encode(m)
		events = append(events, event)
		return err
	})
	if errs != nil {
		return errs
	}
	return p.PublishPort.Publish(ctx, events)
}

func (f Format) encode(m core.Message) (core.Message, error) {
	job, err := core.Decode(m.Body)
	if err != nil {
		return m, err
	}
	if err := f.Check(job); err != nil {
		return m, err
	}
	event := &brokerops.Event{ContentType: jsonType}
	m.Native = event
	m.Body = job.Payload
	if f.Name == Raw {
		event.KeyHeader = keyHeader
		own := []brokerops.Header{{Name: f.typeHeader(), Value: job.Type}, {Name: f.idHeader(), Value: job.ID}}
		event.Headers = append(own, userHeaders(job)...)
		return m, nil
	}
	event.Attributes, event.Headers = f.attributes(job, m.Key)
	if f.Structured {
		m.Body = structured(event.Attributes, job.Payload)
		event.ContentType = "application/cloudevents+json"
		event.Attributes = nil
	}
	return m, nil
}

// userHeaders returns the members of meta that travel, of a job that has passed Check.
func userHeaders(job *core.Job) (headers []brokerops.Header) {
	for name, value := range rawjson.Members(job.Meta.JSON()) {
		if !isInternal(name) && name != keyMember {
			headers = append(headers, brokerops.Header{Name: name, Value: rawjson.Unquote(value)})
		}
	}
	return headers
}

// attributes returns those of a CloudEvent, and the headers that travel beside it.
func (f Format) attributes(job *core.Job, key string) (attributes, headers []brokerops.Header) {
	attributes = append(make([]brokerops.Header, 0, 8),
		brokerops.Header{Name: "specversion", Value: "1.0"},
		brokerops.Header{Name: "id", Value: job.ID},
		brokerops.Header{Name: "source", Value: f.Source},
		brokerops.Header{Name: "type", Value: job.Type},
	)
	if at, ok := createdAt(job); ok {
		attributes = append(attributes, brokerops.Header{Name: "time", Value: at.UTC().Format(time.RFC3339Nano)})
	}
	if key != "" {
		attributes = append(attributes, brokerops.Header{Name: "partitionkey", Value: key})
	}
	for _, header := range userHeaders(job) {
		fits := isAttribute(header.Name, header.Value)
		if fits {
			attributes = append(attributes, header)
		}
		// The tracing of a broker's client reads plain headers.
		if !fits || isTraceContext(header.Name) {
			headers = append(headers, header)
		}
	}
	return attributes, headers
}

// createdAt is exact to the microsecond if the job's due time is that of its creation.
func createdAt(job *core.Job) (at time.Time, ok bool) {
	at, ok = job.Created()
	if due, isKnown := job.DueAt(); isKnown && due.Unix() == at.Unix() {
		return due, ok
	}
	return at, ok
}

// structured returns a CloudEvent in the JSON format.
func structured(attributes []brokerops.Header, payload []byte) []byte {
	body := append(make([]byte, 0, 256+len(payload)), '{')
	for _, attribute := range attributes {
		body = rawjson.AppendMember(body, attribute.Name, rawjson.AppendString(nil, attribute.Value))
	}
	body = rawjson.AppendMember(body, "datacontenttype", []byte(`"`+jsonType+`"`))
	return append(rawjson.AppendMember(body, "data", payload), '}')
}
