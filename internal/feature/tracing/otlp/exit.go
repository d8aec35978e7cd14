package otlp

import (
	"context"
	"errors"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
)

// exitPatience is how long an exiting program waits for one export. It covers a TLS handshake with a distant collector.
const exitPatience = time.Second

// batcher is the SDK's batch processor, except that it does not keep a program from exiting while the collector is down.
type batcher struct {
	sdk.SpanProcessor
	beginExit context.CancelFunc
}

// newBatcher exports with retrying until its shutdown begins, and with once from then on.
func newBatcher(retrying, once sdk.SpanExporter) batcher {
	exiting, beginExit := context.WithCancel(context.Background())
	exporter := &exitExporter{retrying: retrying, once: once, exiting: exiting}
	return batcher{SpanProcessor: sdk.NewBatchSpanProcessor(exporter), beginExit: beginExit}
}

func (b batcher) Shutdown(ctx context.Context) error {
	b.beginExit()
	return b.SpanProcessor.Shutdown(ctx)
}

// exitExporter needs no lock, because the SDK exports one batch at a time.
type exitExporter struct {
	retrying, once sdk.SpanExporter
	exiting        context.Context // done once the shutdown has begun
	gaveUp         bool            // the collector has used up exitPatience, so the remaining batches are dropped
}

func (e *exitExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if e.gaveUp {
		return nil // The SDK has reported the first error.
	}
	exporter := e.retrying
	if e.exiting.Err() != nil {
		exporter = e.once
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(e.exiting, func() { time.AfterFunc(exitPatience, cancel) })
	defer stop()
	err := exporter.ExportSpans(ctx, spans)
	e.gaveUp = errors.Is(ctx.Err(), context.Canceled) && e.exiting.Err() != nil
	return err
}

func (e *exitExporter) Shutdown(ctx context.Context) error {
	return errors.Join(e.retrying.Shutdown(ctx), e.once.Shutdown(ctx))
}
