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
	"github.com/goconsumer/consumer/transport"
)

// Deps are the parts of a program that the feature uses.
type Deps struct {
	*host.Settings
	Connections interface {
		CurrentDriver(name string) (core.Driver, error)
		KindOf(name string) transport.Transport
	}
}

// Feature traces the jobs of a program. It is off until Attach.
type Feature struct {
	Deps
	provider trace.TracerProvider
}

// New returns the feature of a program.
func New(deps Deps) *Feature { return &Feature{Deps: deps} }

// Attach returns the attachment that traces jobs with provider. Only the programs that call it link that code.
func (f *Feature) Attach(provider trace.TracerProvider) host.Attachment {
	f.provider = provider
	return host.Attachment{Name: "tracing", ExtendsTopics: true, Extend: func(p *config.Process) core.Extension {
		return Extension(provider, f.destinationOf(p))
	}}
}

func (f *Feature) destinationOf(p *config.Process) Destination {
	to := Destination{Name: p.Queue, Process: p.Name}
	driver, _ := f.Connections.CurrentDriver(p.Transport) // The driver's users report an error.
	if describer, ok := driver.(messaging.Describer); ok {
		to.Queue = describer.DescribeQueue(f.Binding(p))
	}
	to.System = cmp.Or(to.System, f.Connections.KindOf(p.Transport).Name)
	if endpoint, _ := host.FindEndpoint(f.Config(), p.Transport); isPartOfLogin(to.Server, endpoint.URL) {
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
func (f *Feature) StartWorkflow(ctx context.Context, id, name string) (meta map[string]string, end func()) {
	if f.provider == nil {
		return nil, func() {}
	}
	ctx, span := f.provider.Tracer(scope).Start(ctx, "submit workflow", trace.WithAttributes(
		attribute.String("consumer.workflow.id", id), attribute.String("consumer.workflow.name", name)))
	members := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, members)
	return members, func() { span.End() }
}

// InjectAll stores the caller's span context in jobs that will be published later.
func (f *Feature) InjectAll(ctx context.Context, jobs []core.Outgoing) {
	if f.provider != nil {
		for _, out := range jobs {
			Inject(ctx, out.Job)
		}
	}
}
