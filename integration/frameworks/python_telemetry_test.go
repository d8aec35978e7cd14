package frameworks

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// exportSpans defines a function that sets up OpenTelemetry's SDK.
const exportSpans = `import os
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
def export_spans():
    provider = TracerProvider()
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(os.environ["SPANS_URL"])))
    trace.set_tracer_provider(provider)
`

func TestOpenTelemetryContinuesTheProducersTraceInACeleryTask(t *testing.T) {
	eachCeleryCommand(t, func(t *testing.T, a *pythonApp, command string) {
		backend := startCollector(t)
		a.env = append(a.env, backend.env...)
		a.add("shop/tasks.py", exportSpans+`from opentelemetry.instrumentation.celery import CeleryInstrumentor
@signals.worker_process_init.connect
def instrument(**_):
    export_spans()
    CeleryInstrumentor().instrument()`)
		a.start(command + " -c 1")
		// The producer exports nothing, so only the worker can name its trace.
		printed := evaluate(a, `tasks.trace.set_tracer_provider(tasks.TracerProvider())
tasks.CeleryInstrumentor().instrument()
with tasks.trace.get_tracer("shop").start_as_current_span("request") as span: tasks.add.delay(1, 2).get(60)
print(f"{span.get_span_context().trace_id:032x}")`)
		traceID, err := hex.DecodeString(printed)
		testenv.Must(t, err)
		backend.await(`run/shop\.tasks\.add`, 1)
		if len(traceID) != 16 || !strings.Contains(backend.bodies.String(), string(traceID)) {
			t.Errorf("the task's span is not in the trace %q", printed)
		}
	})
}

func TestSentryAndOpenTelemetryGetTheReportsOfDjangoWorkersThatExitAtOnce(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	backend := startCollector(t)
	a := newestDjango.stockProject(t, "shop", newDatabase(t, testsql.Start(t, testsql.Postgres)))
	a.env = append(a.env, backend.env...)
	a.installLibrary()
	a.add("config/settings.py", firstExample(t, "guide/django.md", "python")+exportSpans+"export_spans()\nimport sentry_sdk\nsentry_sdk.init()")
	a.add("consumer.yaml", strings.Replace(firstExample(t, "guide/django.md", "yaml"), "count: 4", "count: 1, max_jobs: 1", 1))
	a.add("shop/tasks.py", `from opentelemetry import trace
@task
def charge(card):
    trace.get_tracer("shop").start_span(f"charge card {card}").end()
    raise ValueError(f"card {card} is declined")`)
	a.run("python manage.py migrate")
	a.run(`python manage.py shell -c 'from shop.tasks import charge; [charge.enqueue(card) for card in range(5)]'`)
	host := a.start("consumer run --all")
	e2e.Eventually(t, 3*Patience, "the tasks have failed", func() bool { return len(host.Logged("job.dead")) == 5 })
	stopGracefully(a, host)
	backend.want(`card \d is declined`, 5)
	backend.want(`charge card \d`, 5)
}
