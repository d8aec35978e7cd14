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
	if err != nil || counts.Waiting+counts.Dead == 0 { // Its queue may have been deleted.
		return Problem{}
	}
	name := old.Process()
	move := command("move", "--from="+name, "--to=PROCESS")
	left := count(counts.Waiting, "waiting job", "waiting jobs")
	if counts.Dead > 0 {
		move += " --dead"
		left += " and " + count(counts.Dead, "dead letter", "dead letters")
	}
	remedy := "move them with " + move + ", or give them up with " + command("move", "--process="+name, "--abandon")
	if old.GetsCopies {
		remedy = "it is still bound, so it keeps filling: remove its bindings at the broker; unless its jobs are unwanted, run " + move +
			" --yes, which repeats the events that both queues have received; then delete the queue"
	}
	doubtful, _ := old.Doubtful(ctx) // Count has just reached the broker, and move checks again.
	if doubtful > 0 {
		remedy = fmt.Sprintf("%d may have run already, because Kafka has no offsets for them; %s", doubtful, remedy)
	}
	return Problem{
		Severity: Warning, Subject: old.Address.Queue,
		Message: fmt.Sprintf("process %s, which no host runs and the config lacks, has left %s in %s",
			name, left, old.Address.Describe()),
		Remedy:  remedy,
		Page:    page("processes"),
		Command: command("move", "--process="+name, "--abandon", "--dry-run"),
		key:     old.Queue.Transport + ":" + path.Join(old.Address.Queue, old.Address.Group),
		// The hosts of another config may only be restarting.
		patience: coldStart,
	}
}
