package frameworks

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/integration/internal/e2e"
)

// flowerStates returns the name and the state of each task that Flower lists, by its id.
func flowerStates(addr string) map[string]string {
	var tasks map[string]struct{ Name, State string }
	_, body := e2e.Get(addr, "/api/tasks")
	_ = json.Unmarshal([]byte(body), &tasks) // The caller waits for a complete list.
	states := map[string]string{}
	for id, task := range tasks {
		states[id] = strings.TrimSpace(task.Name + " " + task.State)
	}
	return states
}

func TestFlowerListsTheTasksOfACeleryWorkerWithoutTheEventsOption(t *testing.T) {
	eachCeleryCommand(t, func(t *testing.T, a *pythonApp, command string) {
		a.start(command + " -c 2 -n node@shop")
		a.awaitNotes("ready", 1)
		addr := e2e.FreeAddress(t)
		a.start("env FLOWER_UNAUTHENTICATED_API=true python -m celery -A shop flower --address=127.0.0.1 --port=" + port(addr))
		e2e.Eventually(t, Patience, "Flower has turned the events on", func() bool {
			id := send(a, "add", `{"args": [0, 0]}`)
			awaitResult(a, id, `["SUCCESS", 0]`)
			return len(flowerStates(addr)) > 0
		})

		evaluate(a, `for n in range(5): tasks.add.apply_async([n, n], task_id=f"sum-{n}")
tasks.fail.apply_async(task_id="failing")
app.send_task("shop.tasks.missing", task_id="unknown")
tasks.long.apply_async([3600], task_id="running")`)
		want := map[string]string{"failing": "shop.tasks.fail FAILURE", "unknown": "FAILURE", "running": "shop.tasks.long STARTED"}
		for n := range 5 {
			want[fmt.Sprint("sum-", n)] = "shop.tasks.add SUCCESS"
		}
		awaitStates := func() {
			t.Helper()
			e2e.Eventually(t, Patience, fmt.Sprint("Flower lists ", want), func() bool {
				states := flowerStates(addr)
				maps.DeleteFunc(states, func(id, _ string) bool { return want[id] == "" })
				return maps.Equal(states, want)
			})
		}
		awaitStates()
		e2e.Eventually(t, Patience, "Flower shows the worker", func() bool {
			status, body := e2e.Get(addr, "/api/workers?refresh=1")
			return status == http.StatusOK && strings.Contains(body, `"max-concurrency": 2`)
		})

		response, err := webClient.Post("http://"+addr+"/api/task/revoke/running?terminate=true", "", nil)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		want["running"] = "shop.tasks.long REVOKED"
		awaitStates()
	})
}

func TestCeleryTaskEventsCanBeTurnedOnAndOff(t *testing.T) {
	eachCeleryCommand(t, func(t *testing.T, a *pythonApp, command string) {
		a.start(command + " -c 1")
		a.awaitNotes("ready", 1)
		got := evaluate(a, `for name in ("disable", "enable", "enable", "disable"):
  print(app.control.broadcast(name + "_events", reply=True, limit=1, timeout=60)[0].popitem()[1]["ok"])`)
		const want = "task events already disabled\ntask events enabled\ntask events already enabled\ntask events disabled"
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}
