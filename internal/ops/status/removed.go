package status

import (
	"context"
	"fmt"
	"path"

	"github.com/goconsumer/consumer/internal/feature/addresses"
)

// removedProcessProblem has no message unless jobs wait at an address of a removed process.
func removedProcessProblem(ctx context.Context, old addresses.Previous) Problem {
	if old.Queue == nil || old.IsServed {
		return Problem{}
	}
	counts, err := old.Count(ctx)
	if err != nil || counts.Waiting == 0 { // Its queue may have been deleted.
		return Problem{}
	}
	name := old.Process()
	remedy := "move them with " + command("move", "--from="+name, "--to=PROCESS") + ", or give them up with " + command("move", "--process="+name, "--abandon")
	if old.GetsCopies {
		remedy = "it is still bound, so it keeps filling: delete the queue at the broker; if its jobs must run, first " + command("move", "--from="+name, "--to=PROCESS")
	}
	return Problem{
		Severity: Warning, Subject: old.Address.Queue,
		Message: fmt.Sprintf("process %s, which no host runs and the config lacks, has left %s in %s",
			name, count(counts.Waiting, "waiting job", "waiting jobs"), old.Address.Describe()),
		Remedy:  remedy,
		Page:    page("processes"),
		Command: command("move", "--process="+name, "--abandon", "--dry-run"),
		key:     old.Queue.Transport + ":" + path.Join(old.Address.Queue, old.Address.Group),
		// The hosts of another config may only be restarting.
		patience: coldStart,
	}
}
