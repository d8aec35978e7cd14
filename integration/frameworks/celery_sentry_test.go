package frameworks

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
)

// eachCeleryCommand runs a test with Celery's own worker and with ours. The application has the add-ons installed.
func eachCeleryCommand(t *testing.T, test func(t *testing.T, a *pythonApp, command string)) {
	testenv.Full(t)
	t.Parallel()
	for _, name := range []string{"worker", "consumer"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newestDjango.celeryApp(t, "shop", testredis.Start(t), nil)
			a.installLibrary()
			test(t, a, "python -m celery -A shop "+name)
		})
	}
}

func TestSentryGetsTheErrorsOfCeleryWorkersThatExitAtOnce(t *testing.T) {
	eachCeleryCommand(t, func(t *testing.T, a *pythonApp, command string) {
		sentry := startCollector(t)
		a.env = append(a.env, sentry.env...)
		a.add("shop/tasks.py", `import sentry_sdk
sentry_sdk.init()
@shared_task
def charge(card): raise ValueError(f"card {card} is declined")
from celery.worker.request import Request
class Reporting(Request):
    def on_timeout(self, soft, timeout):
        super().on_timeout(soft, timeout)
        sentry_sdk.capture_message(f"a task has run for {timeout} s")
@shared_task(Request=Reporting, time_limit=1)
def hang(): time.sleep(600)`)
		node := a.start(command + " -c 2 --max-tasks-per-child=1")
		evaluate(a, `for result in [tasks.charge.delay(card) for card in range(10)]: result.get(60, propagate=False)`)
		t.Log("a hard time limit is reported outside the task's worker")
		evaluate(a, `tasks.hang.delay().get(60, propagate=False)`)
		evaluate(a, `app.send_task("shop.missing").get(60, propagate=False)`)
		stopGracefully(a, node)
		if !strings.Contains(node.Stderr.String(), "Received unregistered task of type") {
			t.Errorf("the log lacks the unregistered task:\n%s", node.Stderr.Tail())
		}
		sentry.want(`card \d is declined`, 10)
		sentry.want(`a task has run for 1 s`, 1)
	})
}
