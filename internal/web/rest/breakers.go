package rest

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/feature/breaker"
)

type breakersInput struct {
	Process string `query:"process" doc:"Default: every process that has a circuit breaker."`
}

type breakerList struct {
	Items     []breaker.Status `json:"items" nullable:"false"`
	Processes []breakerSetting `json:"processes" nullable:"false" doc:"The processes that have a circuit breaker."`
}

type breakerSetting struct {
	Process string `json:"process"`
	By      string `json:"by,omitempty"`
}

type breakerChange struct {
	Key   *string `json:"key,omitempty" doc:"The job type or meta value. Required if the breaker has by."`
	ForMs int64   `json:"for_ms,omitempty" minimum:"0" maximum:"31622400000" doc:"How long the breaker stays open, or ignores failures."`
	Note  string  `json:"note,omitempty" maxLength:"300" doc:"Shown to other operators."`
}

type breakerInput struct {
	NamePath
	Body *breakerChange
}

func addBreakers(a *API) {
	handle(a, operation("GET /breakers", "list-breakers", "List the circuit breakers that are open, recovering or held closed"), a.listBreakers)
	handle(a, operation("POST /processes/{name}/breakers/open", "open-breaker", "Pause the jobs of one key on all hosts"),
		func(ctx context.Context, in *breakerInput) (breaker.Status, error) {
			return a.service.Breakers.Open(ctx, in.change())
		})
	handle(a, operation("POST /processes/{name}/breakers/close", "close-breaker", "Let the jobs of one key start again"),
		func(ctx context.Context, in *breakerInput) (breaker.Status, error) {
			return a.service.Breakers.Close(ctx, in.change())
		})
}

func (a *API) listBreakers(ctx context.Context, in *breakersInput) (list breakerList, err error) {
	list.Processes = []breakerSetting{}
	for _, p := range a.service.Config().Processes {
		if p.CircuitBreaker.Enabled() && (in.Process == "" || in.Process == p.Name) {
			list.Processes = append(list.Processes, breakerSetting{p.Name, p.CircuitBreaker.By})
		}
	}
	list.Items, err = a.service.Breakers.List(ctx, in.Process)
	return list, err
}

func (in *breakerInput) change() breaker.Change {
	if in.Body == nil {
		return breaker.Change{Process: in.Name}
	}
	return breaker.Change{Process: in.Name, Key: in.Body.Key, For: time.Duration(in.Body.ForMs) * time.Millisecond, Note: in.Body.Note}
}
