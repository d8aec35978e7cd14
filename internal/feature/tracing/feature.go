package tracing

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// Attach returns the attachment that traces jobs with provider.
func Attach(s *host.Service, provider trace.TracerProvider) host.Attachment {
	return host.Attachment{Name: "tracing", Value: provider, Extend: func(p *config.Process) core.Extension {
		return Extension(provider, Destination{System: s.MessagingSystem(p.Transport), Queue: p.Queue, Process: p.Name})
	}}
}

// StartWorkflow starts the span under which all steps of a workflow are traced, and returns its
// context as members of meta. They are empty if tracing is off.
func StartWorkflow(ctx context.Context, s *host.Service, id, name string) (meta map[string]string, end func()) {
	provider, traced := host.Lookup[trace.TracerProvider](s)
	if !traced {
		return nil, func() {}
	}
	ctx, span := provider.Tracer(scope).Start(ctx, "submit workflow", trace.WithAttributes(
		attribute.String("consumer.workflow.id", id), attribute.String("consumer.workflow.name", name)))
	members := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, members)
	return members, func() { span.End() }
}

// InjectAll stores the caller's span context in jobs that will be published later.
func InjectAll(ctx context.Context, s *host.Service, jobs []core.Outgoing) {
	if _, traced := host.Lookup[trace.TracerProvider](s); traced {
		for _, out := range jobs {
			Inject(ctx, out.Job)
		}
	}
}
