package frameworks

import (
	"maps"
	"testing"

	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testserver"
)

func TestACeleryNodeHasTheSignalsEventsAndInspectionsOfCelerysWorker(t *testing.T) {
	testenv.Full(t)
	t.Parallel()
	want := observations{
		"signals of worker 1": `["worker_process_init", "worker_process_shutdown 155"]`,
		"signals of worker 3": `["worker_process_init", "worker_process_shutdown 0"]`,
		"result of hard":      `["FAILURE", "TimeLimitExceeded"]`,
		"stats total":         `{"divide": 2, "wait": 3}`,
		"ready first":         "true",
		"exit code":           "0",
	}
	// docs/reference/celery.md lists these.
	differences := observations{"stats pool.writes": `"N/A"`, "stats prefetch_count": "1"}
	for name, python := range map[string]django{"Oldest": oldestCelery, "Newest": backport} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			live := func(t *testing.T, command string) observations {
				a := python.celeryApp(t, "shop", testredis.Start(t), nil)
				a.installLibrary()
				testserver.TellVersion(t, "Celery", a.run("python -m celery --version"))
				seen := observations{}
				seen.add(t, "", a.run("python lifecycle.py "+command))
				return seen
			}
			compareRuns(t, want, func(t *testing.T) observations {
				seen := live(t, "worker")
				maps.Copy(seen, differences)
				return seen
			}, func(t *testing.T) observations {
				return live(t, "consumer")
			})
		})
	}
}
