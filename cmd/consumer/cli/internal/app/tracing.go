package app

import (
	"cmp"
	"context"
	"time"

	"go.opentelemetry.io/otel"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goconsumer/consumer/internal/base/warn"
	"github.com/goconsumer/consumer/internal/feature/tracing/otlp"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/wiring"
)

// spanFlushTimeout limits how long a slow collector delays the exit.
const spanFlushTimeout = 3 * time.Second

// tracing uses the SDK that the program has installed, or else the OTEL_* variables. Invalid
// variables only turn tracing off, because they are often set for a whole cluster.
func (o Options) tracing(s *wiring.Service) (host.Attachment, error) {
	if installed, ok := otel.GetTracerProvider().(*sdk.TracerProvider); ok {
		return s.Tracing.Attach(installed), nil
	}
	provider, err := otlp.NewProvider(context.Background(), cmp.Or(o.Name, "consumer"))
	if err != nil {
		s.Logger().Error("tracing.disabled", "error", host.Masked(err))
	}
	if provider == nil {
		return host.Attachment{}, nil
	}
	// Go handlers start their spans with the global provider.
	otel.SetTracerProvider(ownProvider{provider})
	var outage warn.Outage
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { outage.Failed(s.Logger()).Warn("tracing.error", "error", host.Masked(err)) }))
	attachment := s.Tracing.Attach(provider)
	attachment.Finish = func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, spanFlushTimeout)
		defer cancel()
		return provider.Shutdown(ctx)
	}
	return attachment, nil
}

// ownProvider keeps a later service from mistaking our provider for the program's.
type ownProvider struct{ *sdk.TracerProvider }
