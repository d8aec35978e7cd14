package rest

import (
	"context"
	"fmt"

	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/tracking"
)

// maxBulkActions bounds the memory of the bulk actions that run at once.
const maxBulkActions = 4

// maxSelectionBytes has room for the most ids of the greatest length.
const maxSelectionBytes = 3 << 20

// ActionBounds are the members that all bulk actions take.
type ActionBounds struct {
	Limit  int  `json:"limit,omitempty" minimum:"1" doc:"Act on at most this many jobs, oldest first. Pass the count that the user has confirmed."`
	DryRun bool `json:"dry_run,omitempty" doc:"Only count."`
}

// jobSelection has the filters of the job list. All its conditions must match.
type jobSelection struct {
	IDs      []string `json:"ids,omitempty" minItems:"1" maxItems:"10000" nullable:"false"`
	Process  string   `json:"process,omitempty"`
	Type     string   `json:"type,omitempty"`
	State    string   `json:"state,omitempty" enum:"inactive,delayed,active,failed,complete,dead,discarded"`
	Priority priority `json:"priority,omitempty"`
	Text     string   `json:"q,omitempty" doc:"Text in the id, type or error, or in a value of the payload or meta, in any case."`
	Cause    string   `json:"cause,omitempty" doc:"The id of a failure cause."`
	Where    []string `json:"where,omitempty" minItems:"1" nullable:"false" doc:"Exact conditions such as payload.orderId=4711 or meta.tenantId=acme. All must hold."`
	All      bool     `json:"all,omitempty" doc:"Required if there are no ids and no filter."`
	ActionBounds

	DropCheckpoint bool `json:"drop_checkpoint,omitempty" doc:"For retry: start the jobs from the beginning."`
}

type (
	bulkInput  struct{ Body jobSelection }
	emptyInput struct {
		NamePath
		Body ActionBounds
	}
)

func addBulk(a *API) {
	running := make(slots, maxBulkActions)
	for action, summary := range map[manage.Action]string{
		manage.ActionRetry:  "Run the selected jobs again or now. A filter without a state selects dead and retrying jobs.",
		manage.ActionCancel: "Cancel the selected unfinished jobs",
		manage.ActionRemove: "Cancel the selected jobs and erase their records, dead letters and messages",
	} {
		op := operation(fmt.Sprint("POST /job-actions/", action), fmt.Sprint(action, "-jobs"), summary)
		op.MaxBodyBytes = maxSelectionBytes
		handleAction(a, op, running, func(ctx context.Context, in *bulkInput, progress func(tracking.ActionReport)) (report tracking.ActionReport, err error) {
			selection, err := in.Body.parse()
			if err != nil {
				return report, err
			}
			jobs, err := manage.JobsOf(a.service.ForManage())
			if err != nil {
				return report, err
			}
			options := in.Body.options(progress)
			options.DropCheckpoint = in.Body.DropCheckpoint
			return jobs.Apply(ctx, action, selection, options)
		})
	}
	handle(a, running.limit(untimed(operation("POST /erase", "erase", "Erase the jobs, outbox rows, workflows and schedules of a customer"))), a.erase)
	handleAction(a, operation("POST /processes/{name}/empty", "empty-queue", "Delete the ready and delayed jobs of a queue"), running,
		func(ctx context.Context, in *emptyInput, progress func(tracking.ActionReport)) (tracking.ActionReport, error) {
			if _, err := configured(a.service.Settings, in.Name); err != nil {
				return tracking.ActionReport{}, err
			}
			return manage.Empty(ctx, a.service.ForManage(), in.Name, in.Body.options(progress))
		})
}

func (b ActionBounds) options(progress func(tracking.ActionReport)) tracking.ActionOptions {
	return tracking.ActionOptions{DryRun: b.DryRun, Limit: b.Limit, Progress: progress}
}

func (s jobSelection) parse() (tracking.Selection, error) {
	where, err := joinWhere(s.Where)
	if err != nil {
		return tracking.Selection{}, err
	}
	selection := tracking.Selection{
		IDs: s.IDs, Process: s.Process, Type: s.Type, State: tracking.State(s.State), Text: s.Text, Cause: s.Cause, Where: where, All: s.All,
	}
	if s.Priority == "" {
		return selection, nil
	}
	level, err := s.Priority.level()
	selection.Priority = &level
	return selection, err
}
