package shop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/feature/workflow"
)

const (
	restockInterval = 15 * time.Second
	// restockFailEvery makes the first workflow fail, and then one in this many.
	restockFailEvery = 4
)

// restockDocument is the sample workflow. Its step "list" adds one step on Kafka for each
// product, and "purchase" waits for those too. The timeout and retention bound the store.
const restockDocument = `{"name": "restock", "timeout_ms": 300000, "retention_ms": 900000, "steps": {
	"list":     {"process": "orders", "type": "order.list_sold"},
	"forecast": {"process": "search", "type": "product.forecast"},
	"purchase": {"process": "orders", "type": "order.purchase", "needs": ["list", "forecast"]},
	"confirm":  {"process": "mail", "type": "mail.notify", "needs": ["purchase"]},
	"alert":    {"process": "mail", "type": "mail.notify", "needs": ["purchase"], "when": "failed"}
}}`

// Restock is the shop's sample workflow. All hosts share one value.
type Restock struct {
	failing atomic.Value // the id of the workflow whose purchase fails once
}

// Registry returns the handlers of the sample jobs and of the workflow's steps.
func (r *Restock) Registry() (*core.Registry, error) {
	registry, err := Registry()
	return registry, errors.Join(err,
		registry.Handle("order.list_sold", listSold),
		registry.Handle("product.count_stock", missingUnits(time.Second)),
		registry.Handle("product.forecast", missingUnits(2*time.Second)),
		registry.Handle("order.purchase", r.purchase),
		registry.Handle("mail.notify", kind{meanRunTime: 500 * time.Millisecond}.simulate))
}

// Submit submits a workflow at intervals until ctx ends.
func (r *Restock) Submit(ctx context.Context, service *workflow.Workflows) error {
	workflows, err := service.Ready()
	if err != nil {
		return err
	}
	for n := 0; ctx.Err() == nil; n++ {
		definition, err := workflows.Submitter.Parse([]byte(restockDocument))
		if err != nil {
			return fmt.Errorf("parse the sample workflow: %w", err)
		}
		definition.ID = "restock-" + strconv.Itoa(n+1)
		if n%restockFailEvery == 0 {
			r.failing.Store(definition.ID)
		}
		if _, _, err := workflows.Submitter.Submit(ctx, definition); err != nil && ctx.Err() == nil {
			return fmt.Errorf("submit a sample workflow: %w", err)
		}
		_ = sleep(ctx, restockInterval) // the loop checks ctx
	}
	return nil
}

// listSold is the fan-out.
func listSold(ctx context.Context, _ *core.Job) error {
	if err := sleep(ctx, time.Second); err != nil {
		return err
	}
	steps := make([]consumer.Steps, 30+rand.N(20))
	for i := range steps {
		sku := "P-" + strconv.Itoa(1001+i)
		steps[i] = consumer.Step("count-"+sku, "search", "product.count_stock", map[string]string{"sku": sku})
	}
	if err := consumer.AddSteps(ctx, consumer.Batch(steps...)); err != nil {
		return err
	}
	return consumer.SetResult(ctx, map[string]int{"products": len(steps)})
}

// demand is the result of a step that finds units to buy.
type demand struct {
	Units int `json:"units"`
}

func missingUnits(mean time.Duration) core.Handler {
	return func(ctx context.Context, _ *core.Job) error {
		if err := sleep(ctx, mean/2+rand.N(mean)); err != nil {
			return err
		}
		return consumer.SetResult(ctx, demand{Units: 1 + rand.N(40)})
	}
}

// purchase is the fan-in.
func (r *Restock) purchase(ctx context.Context, _ *core.Job) error {
	if err := sleep(ctx, time.Second); err != nil {
		return err
	}
	if id, _, _ := consumer.StepFrom(ctx); r.failing.CompareAndSwap(id, "") {
		return core.Fail(errors.New("place the order: the supplier's shop is closed for maintenance"))
	}
	var total demand
	for step, err := range consumer.NeededSteps(ctx) {
		var part demand
		if err == nil {
			err = json.Unmarshal(step.Result, &part)
		}
		if err != nil {
			return err
		}
		total.Units += part.Units
	}
	return consumer.SetResult(ctx, total)
}
