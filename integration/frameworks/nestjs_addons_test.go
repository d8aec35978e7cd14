package frameworks

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
)

const (
	startSentry = `import * as Sentry from "@sentry/nestjs";
Sentry.init();`

	startOpenTelemetry = `import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { trace } from "@opentelemetry/api";
import { BatchSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
const exporter = new OTLPTraceExporter({ url: process.env.SPANS_URL });
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter })] }));`

	tryBullMQAddOns = `import { BullMQAdapter } from "@bull-board/api/bullMQAdapter";
import { BullMQOtel } from "bullmq-otel";
import { Queue } from "goconsumer/nestjs";
const connection = { lazyConnect: true, path: "no-redis" };
const attempts = [() => new BullMQAdapter(new Queue("mail", { connection })), () => new Queue("mail", { connection, telemetry: new BullMQOtel({}) })];
for (const attempt of attempts) {
  try { attempt(); } catch (error) { console.log(error.message); }
}
process.exit();`
)

func TestAddOnsOfNestJSBehaveAsThePageSays(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	project := newGeneratedNestProject(t)
	project.write("sentry.js", startSentry)
	project.write("telemetry.js", startOpenTelemetry)
	on := func(t *testing.T) nestProject {
		own := project
		own.t = t
		return own
	}
	t.Run("SentryGetsTheErrorsOfJobs", func(t *testing.T) {
		app, sentry := startGenerated(on(t), "NODE_OPTIONS=--import=./sentry.js")
		app.post("/mail/bounce")
		sentry.await(`"value":"mail \d has bounced"`, 5)
		t.Log("the user that one job has set is not on the errors of the others")
		sentry.want(`"user":\{"id":"first-customer"`, 1)
	})
	t.Run("OpenTelemetryGetsTheSpansOfProcessors", func(t *testing.T) {
		app, backend := startGenerated(on(t), "NODE_OPTIONS=--import=./telemetry.js")
		app.post("/mail/send")
		backend.await(`render mail \d`, 5)
	})
	t.Run("ObserveSeesRequestsAndNoJob", func(t *testing.T) {
		app, observe := startGenerated(on(t))
		app.post("/mail/send")
		app.awaitNotes("completed", 5)
		// The report of this request follows any of the jobs.
		app.post("/scoped")
		observe.await(`addFive|addScoped`, 2)
		observe.want(`MailProcessor`, 0)
	})
	t.Run("BullBoardAndBullMQOtelFailAtTheStart", func(t *testing.T) {
		errors := on(t).run(nil, "node", "--input-type=module", "--eval", tryBullMQAddOns)
		for _, want := range []string{"non-BullMQ queue", "does not support the option telemetry"} {
			if !strings.Contains(errors, want) {
				t.Errorf("want an error with %q, got:\n%s", want, errors)
			}
		}
	})
}
