package tracing

import (
	"cmp"
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/messaging"
)

// Attach returns the attachment that traces jobs with provider.
func Attach(s *host.Service, provider trace.TracerProvider) host.Attachment {
	return host.Attachment{Name: "tracing", Value: provider, Extend: func(p *config.Process) core.Extension {
		return Extension(provider, destinationOf(s, p))
	}}
}

func destinationOf(s *host.Service, p *config.Process) Destination {
	to := Destination{Name: p.Queue, Process: p.Name}
	driver, _ := s.CurrentDriver(p.Transport) // The driver's users report an error.
	if describer, ok := driver.(messaging.Describer); ok {
		to.Queue = describer.DescribeQueue(s.Binding(p))
	}
	to.System = cmp.Or(to.System, s.KindOf(p.Transport).Name)
	if endpoint, _ := host.FindEndpoint(s.Config(), p.Transport); isPartOfLogin(to.Server, endpoint.URL) {
		to.Server = ""
	}
	return to
}

// isPartOfLogin recognizes a mistyped URL such as amqp://app:12/34@broker, whose server is read as app:12.
func isPartOfLogin(server, url string) bool {
	return strings.Contains(url, server) && !strings.Contains(mask.URL(url), server)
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
