// Package messaging lets a driver describe its queues and messages in the terms of OpenTelemetry's messaging
// conventions, without importing OpenTelemetry. Only tracing asks for them.
package messaging

import "github.com/goconsumer/consumer/core"

// Describer is an optional interface of a driver. It does not connect.
type Describer interface {
	DescribeQueue(b core.Binding) Queue
}

// Queue describes the queue of a process. Each field is optional.
type Queue struct {
	// System is the broker's name in the conventions, if that differs from the transport's.
	System string
	// Server is host:port, or the path of a socket.
	Server string
	// Group is the consumer group.
	Group string
	// Message describes a delivery. Handlers call it concurrently, so it reads only fields that never change.
	Message func(*core.Delivery) Message
}

// Message describes where a delivery comes from. Each field is optional.
type Message struct {
	// Destination replaces the queue's name, for a process that reads several topics.
	Destination string
	Partition   string
	// Attributes are the broker's own. Each value is a string, an int64 or a bool.
	Attributes []Attribute
}

// Attribute is a span attribute.
type Attribute struct {
	Key   string
	Value any
}
