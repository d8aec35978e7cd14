// Package shop simulates the jobs of an online shop, for consumer demo --ui.
package shop

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
	// The directive that embeds Config needs this import.
	_ "embed"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
	"github.com/goconsumer/consumer/tracking"
)

// Config is the shop's config file.
//
//go:embed shop.yaml
var Config []byte

// kind is one type of sample job.
type kind struct {
	process, jobType string
	perSecond        float64
	// payload is a format string that takes one number.
	payload  string
	delay    time.Duration
	priority core.Priority
	tenants  []string // one of them becomes meta.tenantId

	meanRunTime  time.Duration
	failureShare float64
	failure      func() error // returns a *core.Result
	handler      core.Handler // nil = simulate
}

var kinds = []kind{
	{
		process: "orders", jobType: "order.charge", perSecond: 5, payload: `{"order":%d,"currency":"EUR"}`, priority: core.PriorityHigh,
		meanRunTime: 400 * time.Millisecond, failureShare: 0.03, failure: failWith(core.Fail, "payment %d declined: insufficient funds", "payment %d declined: the card has expired"),
	},
	{
		process: "orders", jobType: "order.close_unpaid", perSecond: 0.6, payload: `{"order":%d}`, delay: 30 * time.Second,
		meanRunTime: 20 * time.Millisecond, failureShare: 0.7, failure: failWith(core.Discard, "order %d was paid in time"),
	},
	{
		process: "mail", jobType: "mail.receipt", perSecond: 4, payload: `{"to":"customer-%d@example.com"}`,
		meanRunTime: 150 * time.Millisecond, failureShare: 0.25, failure: failWith(jobresult.Retry, "send message %d: too many connections"),
	},
	{process: "reports", jobType: "report.export", perSecond: 0.12, payload: `{"account":%d,"format":"csv"}`, meanRunTime: 16 * time.Second, handler: export},
	{process: "search", jobType: "product.index", perSecond: 8, payload: `{"sku":"P-%d"}`, meanRunTime: 30 * time.Millisecond},
	{
		process: "webhooks", jobType: "webhook.deliver", perSecond: 1.4, payload: `{"event":"order.paid","order":%d}`,
		tenants:     []string{"acme", "acme", "acme", "globex", "initech"},
		meanRunTime: 2 * time.Second, failureShare: 0.05, failure: failWith(jobresult.Retry, "deliver event %d: the endpoint timed out"),
	},
}

// failWith returns a source of errors. Each format has one number, as real errors have ids.
func failWith(result func(error) error, formats ...string) func() error {
	return func() error { return result(fmt.Errorf(formats[rand.N(len(formats))], 10_000+rand.N(90_000))) }
}

// Registry returns the shop's handlers.
func Registry() (registry *core.Registry, err error) {
	registry = core.NewRegistry()
	for _, k := range kinds {
		if k.handler == nil {
			k.handler = k.simulate
		}
		err = errors.Join(err, registry.Handle(k.jobType, k.handler))
	}
	return registry, err
}

func (k kind) simulate(ctx context.Context, _ *core.Job) error {
	if err := sleep(ctx, k.meanRunTime/2+rand.N(k.meanRunTime)); err != nil || rand.Float64() >= k.failureShare {
		return err
	}
	return k.failure()
}

// export is a long job with progress, a log and a result.
func export(ctx context.Context, job *core.Job) error {
	const rows, step = 20_000, 500
	for done := int64(step); done <= rows; done += step {
		if err := sleep(ctx, 400*time.Millisecond); err != nil {
			return err
		}
		if job.Attempt == 1 && rand.N(100) == 0 {
			return jobresult.Retry(errors.New("query orders: connection reset by peer"))
		}
		tracking.Progress(ctx, done, rows, nil)
		if done%(4*step) == 0 {
			tracking.Log(ctx, "wrote %d of %d rows", done, rows)
		}
	}
	return consumer.SetResult(ctx, map[string]any{"file": "exports/" + job.ID + ".csv", "rows": rows})
}

// Publish publishes sample jobs in waves until ctx ends.
func Publish(ctx context.Context, publishers *host.Publishers) error {
	const tick = 250 * time.Millisecond
	owed := make([]float64, len(kinds))
	for seconds := 0.0; sleep(ctx, tick) == nil; seconds += tick.Seconds() {
		for i, k := range kinds {
			wave := 1 + 0.7*math.Sin(seconds/float64(4+i)+float64(i))
			for owed[i] += k.perSecond * wave * tick.Seconds(); owed[i] > 0; owed[i]-- {
				if err := k.publish(ctx, publishers); err != nil && ctx.Err() == nil {
					return fmt.Errorf("publish a sample job: %w", err)
				}
			}
		}
	}
	return nil
}

func (k kind) publish(ctx context.Context, publishers *host.Publishers) error {
	job, err := core.NewJob(k.jobType, fmt.Appendf(nil, k.payload, 10_000+rand.N(90_000)))
	if err == nil && k.priority != core.PriorityNormal {
		err = job.Meta.Set("priority", k.priority.String())
	}
	if err == nil && len(k.tenants) > 0 {
		err = job.Meta.Set("tenantId", k.tenants[rand.N(len(k.tenants))])
	}
	if err != nil {
		return err
	}
	return errors.Join(publishers.Publish(ctx, k.process, []core.Outgoing{{Job: job, Delay: k.delay}})...)
}

func sleep(ctx context.Context, d time.Duration) error {
	wait.Sleep(ctx, d)
	return ctx.Err()
}
