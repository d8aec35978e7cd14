package config

import (
	"time"

	"github.com/goconsumer/consumer/transport/schema"
)

func trackingKey() schema.Key {
	return schema.Key{Name: "tracking", Doc: "Job tracking.", Keys: []schema.Key{
		{Name: "transport", Type: schema.Name(), Doc: "Redis transport that stores the records."},
		{Name: "retention", Type: schema.Duration(time.Second), Doc: "How long finished jobs are kept."},
	}}
}

func (l *loader) loadTracking() {
	if s := l.root.at("tracking"); s.exists() {
		s.warnf("", "is not built yet: jobs run without it")
	}
}
