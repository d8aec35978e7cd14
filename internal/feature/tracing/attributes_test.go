package tracing

import (
	"context"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/coretest"
	"github.com/goconsumer/consumer/internal/shared/messaging"
)

func format(attributes []attribute.KeyValue) string {
	set := attribute.NewSet(attributes...)
	return set.Encoded(attribute.DefaultEncoder())
}

// watchingSampler drops every span, and reports the attributes that it was shown.
type watchingSampler chan string

func (s watchingSampler) ShouldSample(p sdk.SamplingParameters) sdk.SamplingResult {
	s <- format(p.Attributes)
	return sdk.SamplingResult{Decision: sdk.Drop}
}

func (watchingSampler) Description() string { return "watching" }

func TestASamplerSeesWhereAJobGoesAndComesFrom(t *testing.T) {
	t.Parallel()
	to := Destination{Name: "q", Process: "p", Queue: messaging.Queue{
		System: "kafka", Server: "broker:9092", Group: "billing",
		Message: func(*core.Delivery) messaging.Message {
			return messaging.Message{Destination: "orders", Partition: "3"}
		},
	}}
	seen := make(watchingSampler, 1)
	hooks := Extension(sdk.NewTracerProvider(sdk.WithSampler(seen)), to)
	hooks.Publish(func(context.Context, []core.Outgoing) []error { return nil })(t.Context(), []core.Outgoing{{Job: &core.Job{Type: "t"}}})
	want := "consumer.job.type=t,consumer.process=p,messaging.destination.name=q," +
		"messaging.operation.name=send,messaging.operation.type=send,messaging.system=kafka,server.address=broker,server.port=9092"
	if got := <-seen; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	registry := core.NewRegistry()
	_ = registry.Handle("t", func(context.Context, *core.Job) error { return nil })
	job, _ := core.NewJob("t", nil)
	coretest.Run(t, registry, job, coretest.Config{Engine: func(c *core.EngineConfig) { c.Extensions = []core.Extension{{Middleware: hooks.Middleware}} }})
	want = "consumer.job.type=t,consumer.process=p,messaging.consumer.group.name=billing,messaging.destination.name=orders,messaging.destination.partition.id=3," +
		"messaging.operation.name=process,messaging.operation.type=process,messaging.system=kafka,server.address=broker,server.port=9092"
	if got := <-seen; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestServerAttributes(t *testing.T) {
	t.Parallel()
	for server, want := range map[string]string{
		"":                     "",
		"[::1]:6379":           "server.address=::1,server.port=6379",
		"/run/redis.sock":      "server.address=/run/redis.sock",
		"/run/postgresql:5432": "server.address=/run/postgresql",
	} {
		if got := format(serverAttributes(server)); got != want {
			t.Errorf("%q: got %s, want %s", server, got, want)
		}
	}
}

func TestAPasswordIsNotTakenForAServer(t *testing.T) {
	t.Parallel()
	if !isPartOfLogin("app:12", "amqp://app:12/34@broker") {
		t.Error("the start of a password would be a port")
	}
	for _, url := range []string{"amqp://app:secret@broker:5672/shop", "amqp://app:secret@broker", ""} {
		if isPartOfLogin("broker:5672", url) {
			t.Errorf("%s would have no server", url)
		}
	}
}
