package monitoring

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// receiver collects spans over OTLP/gRPC and OTLP/HTTP.
type receiver struct {
	collectorpb.UnimplementedTraceServiceServer
	grpcEnv, httpEnv []string

	mu    sync.Mutex
	spans []*tracepb.Span
}

func startReceiver(t *testing.T) *receiver {
	r := &receiver{}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	grpcServer, httpServer := grpc.NewServer(), httptest.NewServer(r)
	collectorpb.RegisterTraceServiceServer(grpcServer, r)
	go func() { _ = grpcServer.Serve(listener) }()
	t.Cleanup(grpcServer.Stop)
	t.Cleanup(httpServer.Close)
	r.httpEnv = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + httpServer.URL}
	// An endpoint without a scheme and a trailing comma are common in Kubernetes manifests.
	r.grpcEnv = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + listener.Addr().String(), "OTEL_EXPORTER_OTLP_PROTOCOL=grpc", "OTEL_RESOURCE_ATTRIBUTES=team=shop,"}
	return r
}

func (r *receiver) Export(_ context.Context, request *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, resource := range request.ResourceSpans {
		for _, scope := range resource.ScopeSpans {
			r.spans = append(r.spans, scope.Spans...)
		}
	}
	return &collectorpb.ExportTraceServiceResponse{}, nil
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var request collectorpb.ExportTraceServiceRequest
	if body, err := io.ReadAll(req.Body); err != nil || proto.Unmarshal(body, &request) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = r.Export(req.Context(), &request)
}

func attributeOf(span *tracepb.Span, key string) string {
	for _, kv := range span.Attributes {
		if kv.Key != key {
			continue
		}
		if number, ok := kv.Value.Value.(*commonpb.AnyValue_IntValue); ok {
			return fmt.Sprint(number.IntValue)
		}
		return kv.Value.GetStringValue()
	}
	return "-"
}

func TestOneTraceAcrossPublishFailureAndRetry(t *testing.T) {
	t.Parallel()
	e2e.EachBroker(t, func(t *testing.T, b e2e.Broker) {
		l, r := e2e.NewPlay(t, e2e.LongSessions(b), "1"), startReceiver(t)
		l.Extend("isolation: os")
		publish := l.Start(e2e.Worker, r.httpEnv, "publish", "--process=play", "--type=play.job", `--payload={"do":["RETRY","SUCCESS"]}`)
		if code := publish.Wait(limit); code != 0 {
			t.Fatalf("publish: exit code %d", code)
		}
		worker := l.Start(e2e.Worker, r.grpcEnv, "run", "--process=play")
		e2e.Eventually(t, limit, "the job has run twice", func() bool { return len(l.ReadLedger()) == 2 })
		worker.Stop(limit)

		r.mu.Lock()
		defer r.mu.Unlock()
		var got []string
		for i, span := range r.spans {
			got = append(got, fmt.Sprint(span.Name, " ", attributeOf(span, "messaging.system"), " ", span.Kind, " ", attributeOf(span, "error.type")))
			if producer := r.spans[0]; i > 0 && (!bytes.Equal(span.TraceId, producer.TraceId) || !bytes.Equal(span.ParentSpanId, producer.SpanId) || len(span.Links) != 1) {
				t.Errorf("span %v is not a linked child of %v", span, producer)
			}
		}
		where := b.Queue("play") + " " + map[string]string{"redis": "redis", "rabbit": "rabbitmq", "kafka": "kafka", "pg": "postgres"}[b.Transport()]
		want := []string{
			"send " + where + " SPAN_KIND_PRODUCER -",
			"process " + where + " SPAN_KIND_CONSUMER retry",
			"process " + where + " SPAN_KIND_CONSUMER -",
		}
		if !slices.Equal(got, want) {
			t.Fatalf("spans = %q, want %q", got, want)
		}
		checkBrokerAttributes(t, b, r.spans[0], r.spans[1])
	})
}

// checkBrokerAttributes takes the spans of the first job of a queue.
func checkBrokerAttributes(t *testing.T, b e2e.Broker, send, process *tracepb.Span) {
	queue := regexp.QuoteMeta(b.Queue("play"))
	check := func(span *tracepb.Span, patterns map[string]string) {
		for key, pattern := range patterns {
			if got := attributeOf(span, key); !regexp.MustCompile("^(" + pattern + ")$").MatchString(got) {
				t.Errorf("%s: %s is %q, want %s", span.Name, key, got, pattern)
			}
		}
	}
	everywhere := map[string]string{"server.address": `127\.0\.0\.1|localhost`, "server.port": `\d+`, "messaging.destination.name": queue}
	check(send, everywhere)
	check(process, everywhere)
	check(send, map[string]string{"messaging.consumer.group.name": "-"})
	switch b.Transport() {
	case "kafka":
		check(process, map[string]string{"messaging.consumer.group.name": ".*play.*", "messaging.destination.partition.id": `\d+`, "messaging.kafka.offset": "0"})
	case "rabbit":
		check(process, map[string]string{"messaging.rabbitmq.destination.routing_key": queue, "messaging.rabbitmq.message.delivery_tag": "1"})
	default:
		check(process, map[string]string{"messaging.consumer.group.name": "-", "messaging.destination.partition.id": "-"})
	}
}

func TestTraceparentHeaderContinuesTheTraceThroughARetry(t *testing.T) {
	t.Parallel()
	const traceparent = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"
	e2e.On(t, func(t *testing.T, b e2e.Broker) {
		l, r := e2e.NewPlay(t, e2e.LongSessions(b), "1"), startReceiver(t)
		b.Push(t, "play", nil) // creates the queue
		body := []byte(e2e.Envelope("j", "play.job", `{"do":["RETRY","SUCCESS"]}`))
		switch b := b.(type) {
		case *e2e.Kafka:
			b.Server.Produce(t, &kgo.Record{Topic: b.Queue("play"), Value: body, Headers: []kgo.RecordHeader{{Key: "traceparent", Value: []byte(traceparent)}}})
		case *e2e.RabbitMQ:
			conn, channel := b.Dial(t)
			defer conn.Close()
			if err := channel.Publish("", "play", false, false, amqp.Publishing{Body: body, Headers: amqp.Table{"traceparent": traceparent}}); err != nil {
				t.Fatal(err)
			}
		}
		worker := l.Start(e2e.Worker, r.grpcEnv, "run", "--process=play")
		e2e.Eventually(t, limit, "the job has run twice", func() bool { return len(l.ReadLedger()) == 2 })
		worker.Stop(limit)

		r.mu.Lock()
		defer r.mu.Unlock()
		var parents []string
		for _, span := range r.spans {
			parents = append(parents, fmt.Sprintf("00-%x-%x-01", span.TraceId, span.ParentSpanId))
		}
		if !slices.Equal(parents, []string{traceparent, traceparent}) {
			t.Errorf("the attempts have the parents %q", parents)
		}
	}, "RabbitMQ", "Kafka")
}
