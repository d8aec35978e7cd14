package rest

import (
	"context"
	"math"
	"time"

	"github.com/goconsumer/consumer/internal/feature/audit"
	"github.com/goconsumer/consumer/internal/feature/keylimit"
	"github.com/goconsumer/consumer/internal/ops/limits"
)

type limitsInput struct {
	Process string `query:"process" doc:"Default: every process that has a limit."`
	Key     string `query:"key" doc:"List only this key, even if it has no jobs and no value of its own."`
	Limit   int    `query:"limit" minimum:"1" default:"100" doc:"The most keys without jobs in one item."`
}

type limitList struct {
	Items []limits.Usage `json:"items" nullable:"false"`
}

// KeyQuery names a key. It is not in the path, because a key may be any text.
type KeyQuery struct {
	NamePath
	Key string `query:"key" required:"true" doc:"The job type or the value that by selects."`
}

type keyLimit struct {
	Concurrency int     `json:"concurrency,omitempty" minimum:"1" doc:"Jobs that may run at once. Default: the process's concurrency_limit."`
	Rate        int     `json:"rate,omitempty" minimum:"1" doc:"Jobs that may start in each period. Default: the process's rate_limit."`
	PerSeconds  float64 `json:"per_seconds,omitempty" minimum:"0.001" maximum:"31622400" doc:"The period of rate. Default: that of the process."`
}

type keyLimitInput struct {
	KeyQuery
	Body keyLimit
}

func addLimits(a *API) {
	handle(a, operation("GET /limits", "list-limits", "List concurrency and rate limits with their keys"), a.listLimits)
	handleChange(a, operation("PUT /processes/{name}/limits", "set-key-limit", "Replace the limits of one key on all hosts"), a.setKeyLimit)
	handleChange(a, operation("DELETE /processes/{name}/limits", "reset-key-limit", "Return one key to the limits of its process"), a.resetKeyLimit)
}

func (a *API) listLimits(ctx context.Context, in *limitsInput) (limitList, error) {
	all, err := limits.List(ctx, a.service.ForLimits(), limits.Query{Process: in.Process, Key: in.Key, Idle: in.Limit})
	return limitList{all}, err
}

func (a *API) setKeyLimit(ctx context.Context, in *keyLimitInput) error {
	audit.From(ctx).Describe("key", in.Key)
	per := time.Duration(math.Round(in.Body.PerSeconds * float64(time.Second)))
	return limits.Set(ctx, a.service.ForLimits(), in.Name, in.Key, keylimit.Value{Concurrency: in.Body.Concurrency, Rate: in.Body.Rate, Per: per})
}

func (a *API) resetKeyLimit(ctx context.Context, in *KeyQuery) error {
	audit.From(ctx).Describe("key", in.Key)
	return limits.Reset(ctx, a.service.ForLimits(), in.Name, in.Key)
}
