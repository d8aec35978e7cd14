package frameworks

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestACeleryTaskThatIsTooLargeFailsAndIsADeadLetter(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	// Redis has the body in base64, which adds a third.
	for broker, megabytes := range map[string]string{"Redis": "13", "RabbitMQ": "17"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			settings := celerySettings{}
			if broker == "RabbitMQ" {
				settings["broker_url"] = e2e.Open(t, broker).URL()
			}
			a := newCeleryNode(t, settings)
			node := a.start(celeryHost + " -c 1")
			got := evaluate(a, `from celery import chord
large = "x" * `+megabytes+`_000_000
results = [
  tasks.show.apply_async([large], task_id="plain", link_error=tasks.on_error.s()),
  tasks.show.apply_async([large], serializer="pickle"),
  chord([tasks.add.s(1, 2), tasks.show.s(large)])(tasks.show.s()),
  tasks.add.delay(1, 2),
]
for result in results: print(type(result.get(60, propagate=False)).__name__, result.state)
print(results[0].result)`)
			const want = "InvalidTaskError FAILURE\nInvalidTaskError FAILURE\nChordError FAILURE\nint SUCCESS\nthe message is too large: body has 17"
			if !strings.HasPrefix(got, want) {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
			a.awaitNotes("plain task_failure", 1)
			wantNotes(a, map[string]int{"plain errback-InvalidTaskError": 1, "plain task_prerun": 0})
			stopGracefully(a, node)
			letters := a.run(celeryHost + " dlq ls --process=celery")
			if strings.Count(letters, "too_large") != 3 || strings.Contains(letters, "consumer.too_large") {
				t.Errorf("want the three tasks:\n%s", letters)
			}
		})
	}
}
