package config

import (
	"slices"

	"github.com/goconsumer/consumer/format"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/schema"
)

//go:generate go run ./reference ../../docs/reference/config-keys.md

// Keys returns the top-level keys of the file for a program with the given transports and formats.
func Keys(transports transport.Set, formats ...format.Format) []schema.Key {
	return fileKeys(Options{Transports: transports, Formats: formats})
}

func fileKeys(opts Options) []schema.Key {
	process := append(processKeys(opts), transportKeys(opts.Transports)...)
	return []schema.Key{
		endpointsKey(opts),
		{Name: "defaults", Keys: process, Doc: "Values for every process that does not set them."},
		{Name: "processes", Each: &schema.Key{Name: "process", Keys: append(slices.Clip(process), ownHandlersKey())}, Doc: "Named consumers. Each reads one queue on one transport."},
		topicsKey(opts),
		handlersKey(),
		adminKey(),
		notifyKey(),
		trackingKey(),
		stateKey(),
		workflowsKey(),
		schedulesKey(),
		databasesKey(),
		outboxKey(),
	}
}
