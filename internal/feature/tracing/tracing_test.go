package tracing

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

const (
	traceID  = "0123456789abcdef0123456789abcdef"
	upstream = "00-" + traceID + "-0123456789abcdef-01"
)

func recorded() (core.Extension, *tracetest.SpanRecorder) {
	recorder := tracetest.NewSpanRecorder()
	return Extension(sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)), Destination{Name: "q", Process: "p"}), recorder
}

func jobWith(traceparent string) *core.Job {
	job := &core.Job{ID: "j", Type: "t", Attempt: 1}
	carrier{&job.Meta}.Set(traceparentKey, traceparent)
	return job
}

func TestPublishKeepsAValidContextAndReplacesAnInvalidOne(t *testing.T) {
	t.Parallel()
	hooks, recorder := recorded()
	valid, invalid := jobWith(upstream), jobWith("garbage")
	hooks.Publish(func(context.Context, []core.Outgoing) []error {
		return []error{nil, errors.New("refused")}
	})(t.Context(), []core.Outgoing{{Job: valid}, {Job: invalid}})
	spans := recorder.Ended()
	if valid.Meta.String(traceparentKey) != upstream || spans[0].Parent().TraceID().String() != traceID {
		t.Errorf("the job left its trace: %s", valid.Meta.JSON())
	}
	if extract(invalid).SpanID() != spans[1].SpanContext().SpanID() || spans[1].Status().Code != codes.Error {
		t.Errorf("meta %s, status %v; want the failed producer span", invalid.Meta.JSON(), spans[1].Status())
	}
}

func TestOnlyFailuresSetTheErrorStatus(t *testing.T) {
	t.Parallel()
	for want, handle := range map[string]func() error{
		"":                     func() error { return jobresult.Defer(errors.New("later")) },
		"the handler panicked": func() error { panic("bug") },
		"@db ?":                func() error { return errors.New("dial redis://user:secret@db \xff") },
	} {
		hooks, recorder := recorded()
		job := jobWith(upstream)
		func() {
			defer func() { _ = recover() }()
			_ = hooks.Middleware(func(context.Context, *core.Job) error { return handle() })(t.Context(), job)
		}()
		span := recorder.Ended()[0]
		if s := span.Status(); (s.Code == codes.Error) != (want != "") || !strings.HasSuffix(s.Description, want) || strings.Contains(s.Description, "secret") {
			t.Errorf("status = %+v, want %q", s, want)
		}
		if extract(job).SpanID() != span.SpanContext().SpanID() {
			t.Errorf("the handler's job does not carry the consumer span: %s", job.Meta.JSON())
		}
	}
}

func TestUnsampledJobKeepsItsTraceAndRespectsTheSampler(t *testing.T) {
	for sampler, spans := range map[string]int{"parentbased_always_on": 0, "always_on": 1} {
		t.Setenv("OTEL_TRACES_SAMPLER", sampler)
		hooks, recorder := recorded()
		followUp := &core.Job{}
		_ = hooks.Middleware(func(ctx context.Context, _ *core.Job) error {
			Inject(ctx, followUp)
			return nil
		})(t.Context(), jobWith(strings.TrimSuffix(upstream, "1")+"0"))
		if extract(followUp).TraceID().String() != traceID || len(recorder.Ended()) != spans {
			t.Errorf("%s: follow-up meta %s, %d spans; want the same trace and %d", sampler, followUp.Meta.JSON(), len(recorder.Ended()), spans)
		}
	}
}

func TestMetaTakesPrecedenceOverHeaders(t *testing.T) {
	t.Parallel()
	other := strings.ReplaceAll(upstream, "a", "b")
	for inMeta, want := range map[string]string{"": upstream + "k=v", "garbage": upstream + "k=v", other: other} {
		job := jobWith(inMeta)
		adoptHeaders([]core.Header{{Name: "Traceparent", Value: []byte(upstream)}, {Name: "tracestate", Value: "k=v"}}, job)
		if got := job.Meta.String(traceparentKey) + job.Meta.String(tracestateKey); got != want {
			t.Errorf("meta %q: got %s, want %s", inMeta, got, want)
		}
	}
}
