// Package otlp sets up the OpenTelemetry SDK from the standard OTEL_* variables. Only the
// command line imports it.
package otlp

import (
	"cmp"
	"context"
	"net/url"
	"os"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goconsumer/consumer/core"
)

// NewProvider returns a provider that exports over OTLP, or nil if the environment names
// neither an endpoint nor an exporter. service is the default service.name. It does not
// contact the collector.
func NewProvider(ctx context.Context, service string) (*sdk.TracerProvider, error) {
	_, endpoint := setting("ENDPOINT")
	kind := strings.ToLower(os.Getenv("OTEL_TRACES_EXPORTER"))
	switch {
	case strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true"), kind == "none", kind == "" && endpoint == "":
		return nil, nil
	case kind != "" && kind != "otlp":
		return nil, core.Setupf("OTEL_TRACES_EXPORTER=%q is not supported: use otlp or none", kind)
	}
	defer override(endpointURL())()
	defer override(resourceAttributes())()
	described, err := resource.New(ctx, resource.WithAttributes(attribute.String("service.name", service)),
		resource.WithTelemetrySDK(), resource.WithProcessPID(), resource.WithFromEnv())
	if err != nil {
		return nil, core.Setupf("OTEL_RESOURCE_ATTRIBUTES: %s", err)
	}
	retrying, err := newExporter(ctx, true)
	if err != nil {
		return nil, err
	}
	once, err := newExporter(ctx, false)
	if err != nil {
		_ = retrying.Shutdown(ctx) // it has sent nothing
		return nil, err
	}
	return sdk.NewTracerProvider(sdk.WithSpanProcessor(newBatcher(retrying, once)), sdk.WithResource(described)), nil
}

func newExporter(ctx context.Context, retries bool) (sdk.SpanExporter, error) {
	endpointVar, endpoint := setting("ENDPOINT")
	// The SDK would silently fall back to localhost.
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, core.Setupf("%s must be a URL that starts with http:// or https://", endpointVar)
	}
	var httpOptions []otlptracehttp.Option
	var grpcOptions []otlptracegrpc.Option
	if !retries {
		httpOptions = append(httpOptions, otlptracehttp.WithRetry(otlptracehttp.RetryConfig{Enabled: false}))
		grpcOptions = append(grpcOptions, otlptracegrpc.WithRetry(otlptracegrpc.RetryConfig{Enabled: false}))
	}
	protocolVar, protocol := setting("PROTOCOL")
	switch cmp.Or(strings.ToLower(protocol), "http/protobuf") {
	case "http/protobuf":
		return otlptracehttp.New(ctx, httpOptions...)
	case "http/json":
		return otlptracehttp.New(ctx, append(httpOptions, otlptracehttp.WithEncoding(otlptracehttp.EncodingJSON))...)
	case "grpc":
		return otlptracegrpc.New(ctx, grpcOptions...)
	}
	return nil, core.Setupf("%s=%q is not supported: use http/protobuf, http/json or grpc", protocolVar, protocol)
}
