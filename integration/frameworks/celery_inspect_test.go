package frameworks

import (
	"encoding/json"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/testenv"
)

func TestStatsCountsTheCeleryTasksThatInspectDoesNotList(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	a := newCeleryNode(t, nil)
	a.start(celeryHost + " -c 1")
	evaluate(a, `tasks.add.apply_async([1, 2], countdown=3600); tasks.long.delay(3600)`)
	a.awaitNotes("long-start", 1)
	evaluate(a, `for n in range(3): tasks.add.delay(n, n)`)
	e2e.Eventually(t, Patience, "stats has one delayed and three ready tasks", func() bool {
		var stats []struct{ Ready, Delayed int }
		testenv.Must(t, json.Unmarshal([]byte(a.run(celeryHost+" stats -o json")), &stats))
		return stats[0].Ready == 3 && stats[0].Delayed == 1
	})
	got := evaluate(a, `inspect = app.control.inspect(limit=1, timeout=60)
print(*inspect.scheduled().values(), *inspect.reserved().values())`)
	if got != "[] []" {
		t.Errorf("scheduled and reserved are %s, but the guide says that they are empty", got)
	}
}
