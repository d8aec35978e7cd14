// Package all, for applications, lists the formats of the stock binary. Importing it links the libraries for
// Avro and Protobuf.
package all

import (
	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/format/celery"
	"github.com/goconsumer/consumer/format/cloudevents"
	"github.com/goconsumer/consumer/format/debezium"
	"github.com/goconsumer/consumer/format/registry"
)

// Formats returns CloudEvents, Debezium, Celery and the schema registry.
func Formats() []format.Format {
	return []format.Format{cloudevents.Format(), debezium.Format(), celery.Format(), registry.Format()}
}
