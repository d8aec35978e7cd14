package rest

import (
	"context"

	"github.com/goconsumer/consumer/internal/feature/concurrency"
)

type limitsInput struct {
	Process string `query:"process" doc:"Default: every process that has a concurrency limit."`
}

type limitList struct {
	Items []concurrency.Usage `json:"items" nullable:"false"`
}

func addLimits(a *API) {
	handle(a, operation("GET /limits", "list-limits", "List concurrency limits with their busiest keys"), a.listLimits)
}

func (a *API) listLimits(ctx context.Context, in *limitsInput) (limitList, error) {
	all, err := a.service.Concurrency.List(ctx, in.Process)
	return limitList{all}, err
}
