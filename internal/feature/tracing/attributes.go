package tracing

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/messaging"
)

// Destination describes the queue of a process in span attributes.
type Destination struct {
	messaging.Queue
	Name    string
	Process string
}

// attributes returns those that are the same for all spans of an operation.
func (d Destination) attributes(operation string) []attribute.KeyValue {
	all := []attribute.KeyValue{
		attribute.String("messaging.system", d.System),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.operation.type", operation),
		attribute.String("consumer.process", d.Process),
	}
	if d.Group != "" && operation == "process" {
		all = append(all, attribute.String("messaging.consumer.group.name", d.Group))
	}
	return append(all, serverAttributes(d.Server)...)
}

func serverAttributes(server string) []attribute.KeyValue {
	if server == "" {
		return nil
	}
	host, portText, _ := net.SplitHostPort(server)
	address := attribute.String("server.address", text(cmp.Or(host, server)))
	port, err := strconv.Atoi(portText)
	if err != nil || strings.HasPrefix(host, "/") { // A socket has no port.
		return []attribute.KeyValue{address}
	}
	return []attribute.KeyValue{address, attribute.Int("server.port", port)}
}

// message describes a delivery, which is nil outside an engine.
func (d Destination) message(delivery *core.Delivery) messaging.Message {
	if d.Message == nil || delivery == nil {
		return messaging.Message{}
	}
	return d.Message(delivery)
}

// forSampler returns the attributes of one job that a sampler may need.
func (d Destination) forSampler(job *core.Job, message messaging.Message) trace.SpanStartOption {
	all := make([]attribute.KeyValue, 0, 3)
	all = append(all,
		attribute.String("messaging.destination.name", cmp.Or(message.Destination, d.Name)),
		attribute.String("consumer.job.type", text(job.Type)))
	if message.Partition != "" {
		all = append(all, attribute.String("messaging.destination.partition.id", message.Partition))
	}
	return trace.WithAttributes(all...)
}

// describe adds the other attributes after sampling, so that unsampled jobs do not pay for them.
func describe(span trace.Span, job *core.Job, message messaging.Message) {
	span.SetAttributes(attribute.String("messaging.message.id", text(job.ID)), attribute.Int("consumer.job.attempt", job.Attempt))
	for _, own := range message.Attributes {
		switch value := own.Value.(type) {
		case string:
			span.SetAttributes(attribute.String(own.Key, text(value)))
		case int64:
			span.SetAttributes(attribute.Int64(own.Key, value))
		case bool:
			span.SetAttributes(attribute.Bool(own.Key, value))
		}
	}
}
