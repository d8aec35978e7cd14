package rest

import (
	"context"
	"net/http"

	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
)

type eraseRequest struct {
	Where  []string `json:"where" minItems:"1" nullable:"false" doc:"Exact conditions such as payload.customerId=4711 or meta.tenantId=acme. All must hold."`
	DryRun bool     `json:"dry_run,omitempty" doc:"Only count."`
}

type eraseInput struct{ Body eraseRequest }

func (a *API) erase(ctx context.Context, in *eraseInput) (report host.ErasureReport, err error) {
	where, err := joinWhere(in.Body.Where)
	if err != nil {
		return report, err
	}
	report, err = manage.Erase(ctx, a.service.ForManage(), where, in.Body.DryRun)
	if err != nil {
		// The status is not a 4xx, because the other places have been erased.
		err = problem(http.StatusBadGateway, "incomplete after %d jobs, %d workflows, %d schedules and %d outbox rows: %s",
			report.Jobs, report.Workflows, report.Schedules, report.OutboxRows, err)
	}
	return report, err
}
