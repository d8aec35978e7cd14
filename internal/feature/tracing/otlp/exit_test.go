package otlp

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/goconsumer/consumer/internal/base/wait"
)

// traceAndExit does what a short command does. It returns the error of the shutdown.
func traceAndExit(t *testing.T, settings string, limit time.Duration) error {
	setEnvironment(t, "OTEL_EXPORTER_OTLP_", settings)
	provider, err := NewProvider(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	_, span := provider.Tracer("test").Start(t.Context(), "send orders")
	span.End()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return provider.Shutdown(ctx)
}

func TestSpansArriveAsJSON(t *testing.T) {
	var received atomic.Value
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if json.Valid(body) && r.Header.Get("Content-Type") == "application/json" {
			received.Store(string(body))
		}
	}))
	defer collector.Close()
	err := traceAndExit(t, "PROTOCOL=http/json ENDPOINT="+collector.URL, time.Minute)
	if body, _ := received.Load().(string); err != nil || !strings.Contains(body, `"send orders"`) {
		t.Errorf("error %v, and the collector has %q", err, body)
	}
}

// Retries go on for longer than the limit, so a shutdown that waits for them fails.
func TestTheExitDoesNotWaitForACollectorThatIsDown(t *testing.T) {
	closed := httptest.NewServer(nil)
	closed.Close()
	for _, protocol := range []string{"http/protobuf", "http/json", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			if err := traceAndExit(t, "PROTOCOL="+protocol+" ENDPOINT="+closed.URL, 8*time.Second); err != nil {
				t.Error(err)
			}
		})
	}
}

// stubCollector takes a fixed time to answer an export.
type stubCollector struct {
	takes  time.Duration
	answer error
	spans  int
}

func (c *stubCollector) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if !wait.Sleep(ctx, c.takes) {
		return ctx.Err()
	}
	if c.answer == nil {
		c.spans += len(spans)
	}
	return c.answer
}

func (*stubCollector) Shutdown(context.Context) error { return nil }

func TestTheExitWaitsOnlyForACollectorThatAnswers(t *testing.T) {
	const spans = 3 * sdk.DefaultMaxExportBatchSize
	const slow = exitPatience * 3 / 4
	setEnvironment(t, "OTEL_", "")
	for name, c := range map[string]struct {
		retrying, once stubCollector
		spans, arrive  int
		waits          time.Duration
	}{
		"refused":          {retrying: stubCollector{takes: time.Hour}, once: stubCollector{answer: errors.New("refused")}, spans: 1},
		"silent":           {once: stubCollector{takes: time.Hour}, spans: 1, waits: exitPatience},
		"down for a while": {retrying: stubCollector{takes: time.Hour}, once: stubCollector{takes: time.Hour}, spans: spans, waits: exitPatience},
		"slow":             {retrying: stubCollector{takes: slow}, once: stubCollector{takes: slow}, spans: spans, arrive: spans, waits: 3 * slow},
	} {
		synctest.Test(t, func(t *testing.T) {
			provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(newBatcher(&c.retrying, &c.once)))
			for range c.spans {
				_, span := provider.Tracer("test").Start(t.Context(), "send orders")
				span.End()
			}
			synctest.Wait()
			begin := time.Now()
			err := provider.Shutdown(t.Context())
			if waited, arrived := time.Since(begin), c.retrying.spans+c.once.spans; err != nil || waited != c.waits || arrived != c.arrive {
				t.Errorf("%s: error %v after %s with %d spans, want %s and %d", name, err, waited, arrived, c.waits, c.arrive)
			}
		})
	}
}
