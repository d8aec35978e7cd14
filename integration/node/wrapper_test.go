package node

import (
	"fmt"
	"testing"
)

// wrapper starts a command without the host's offers, as sudo does. The library then speaks protocol 2.
const wrapper = "env, -u, CONSUMER_PROTOCOL, -u, CONSUMER_CONCURRENCY, -u, CONSUMER_CHECKPOINTS, -u, CONSUMER_PIPES, "

func TestLibraryWorksBehindAWrapperThatClearsTheEnvironment(t *testing.T) {
	h := newProject(t).start("command: [" + wrapper + "node, application.js]")
	h.publish("unknown", "new.type")
	contains(t, h.await(1, "job.dead", "unknown").Error, "no handler for job type new.type")
	for i := range 3 { // each retires its worker at the first attempt
		id := fmt.Sprint("broken", i)
		h.publish(id, "disconnect")
		h.await(1, "job.done", id)
	}
	h.publish("alone", "rows", `"payload":["ok"]`)
	h.await(1, "job.done", "alone")
	if retries := len(h.records("job.retry", "")); retries != 3 {
		t.Errorf("%d retries, want 3", retries)
	}
}
