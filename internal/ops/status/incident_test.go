package status

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goconsumer/consumer/internal/base/writeerr"
)

func TestOneServerIsOneProblemUnlessTheCausesDiffer(t *testing.T) {
	t.Parallel()
	down := func(id, server string, err error) Problem {
		return Problem{ID: id, outage: outage{user: id, server: server, cause: writeerr.CauseOf(err), broker: id == "queues"}}
	}
	refused := errors.New("dial tcp 10.0.0.1:6379: connect: connection refused")
	queues := down("queues", "a", fmt.Errorf("count: %w", context.DeadlineExceeded))
	queues.Processes = []string{"mail"}
	listed, hidden := separate([]Problem{
		down("state", "a", fmt.Errorf("state store: %w", refused)),
		down("tracking", "a", refused),
		down("outbox", "a", ServerError("28P01")),
		down("dead letters", "b", refused),
		queues,
	})
	var ids []string
	for _, p := range listed {
		ids = append(ids, p.ID)
	}
	if got := fmt.Sprint(ids, hidden); got != "[outbox dead letters queues] [state tracking]" {
		t.Fatalf("got %s", got)
	}
	if last := listed[2]; last.Message != "; that server also holds state and tracking" || last.Processes != nil {
		t.Errorf("the broker's problem is %+v", last)
	}
}

func TestAnIncidentShowsAllItsProcesses(t *testing.T) {
	deaths := func(process string, jobs int64) Problem {
		return Problem{
			Kind: "jobs_dead", Subject: process, Processes: []string{process}, Type: "send", deadJobs: jobs,
			Message: "jobs died in " + process, Page: page("failures", "process", process),
		}
	}
	both := NewIncident([]Problem{deaths("orders", 30), deaths("mail", 2)})
	if both.Page != "#/failures" || both.Message != `jobs died in orders; also "send" in mail; 32 jobs died in all` {
		t.Errorf("got %q with the page %s", both.Message, both.Page)
	}
	if one := NewIncident([]Problem{deaths("orders", 30)}); one.Page != "#/failures?process=orders" {
		t.Errorf("one process has the page %s", one.Page)
	}
}
