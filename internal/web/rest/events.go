package rest

import (
	"cmp"
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

const keepAliveInterval = 15 * time.Second

type eventsInput struct {
	Job         string `query:"job" doc:"Only this job. Event names then have no job_ prefix."`
	Process     string `query:"process"`
	After       string `query:"after" doc:"Resume after the event with this id."`
	LastEventID string `header:"Last-Event-ID" doc:"Overrides after."`
}

func addEvents(a *API) {
	handleStream[tracking.Event](a, operation("GET /events", "stream-events", "Receive the job events of all hosts"), a.streamEvents)
}

func (a *API) streamEvents(ctx context.Context, in *eventsInput, out *eventWriter) error {
	jobs, err := manage.JobsOf(a.service.ForManage())
	if err != nil {
		return err
	}
	events, err := jobs.Queries.Subscribe(ctx, tracking.EventFilter{JobID: in.Job, Process: in.Process, After: cmp.Or(in.LastEventID, in.After)})
	if err != nil {
		return err
	}
	filter := eventFilter{grant: grantOf(ctx), jobs: jobs}
	keepAlive := time.NewTicker(keepAliveInterval)
	defer keepAlive.Stop()
	for connected := out.comment(); connected; {
		select {
		case event, open := <-events:
			if open && !filter.passes(ctx, event) {
				continue
			}
			name := string(event.Name)
			if in.Job == "" && event.Name != tracking.EventGap {
				name = "job_" + name
			}
			connected = open && out.send(event.ID, name, event)
		case <-keepAlive.C:
			connected = out.comment()
		}
	}
	return nil
}
