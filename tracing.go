package consumer

import (
	"slices"

	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// WithTracing creates an OpenTelemetry span for each published job and each attempt, in one
// trace. Pass your provider or otel.GetTracerProvider(); shutting it down stays your task.
//
//go:noinline
func WithTracing(provider trace.TracerProvider) Option {
	feature := func(service *wiring.Service) (host.Attachment, error) {
		if provider == nil {
			return host.Attachment{}, core.Setupf("WithTracing: the provider is nil")
		}
		return service.Tracing.Attach(provider), nil
	}
	return extension(func(o *opener) { o.features = slices.Insert(o.features, 0, feature) })
}
