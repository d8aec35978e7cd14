package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/host"
)

// bench runs no-op jobs on a private host. It measures, in this order, the latency on an idle
// queue, the publish rate and the consume rate.
type bench struct {
	opts    Options
	service *host.Roles
	host    *host.Host
	process string
	payload json.RawMessage
	report  Report

	started  chan time.Time // holds the first handler start since the last receive
	finished atomic.Int64   // settled jobs
	// lastEnd is the time at which the latest job was settled, in Unix nanoseconds.
	lastEnd atomic.Int64
}

func (b *bench) handle(context.Context, *core.Job) error {
	select {
	case b.started <- time.Now():
	default:
	}
	return nil
}

func (b *bench) listen(event *core.Event) {
	if event.Kind == eventkind.Finished && event.Outcome == core.OutcomeSuccess {
		b.lastEnd.Store(event.Time.UnixNano())
		b.finished.Add(1)
	}
}

func (b *bench) run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer wait.Start(ctx, func(ctx context.Context) { stop(b.host.Run(ctx)) })()
	for _, phase := range []func(context.Context) error{b.measureLatency, b.measurePublishing, b.measureConsuming} {
		if err := phase(ctx); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	return nil
}

// measureLatency sends one job at a time to the idle worker.
func (b *bench) measureLatency(ctx context.Context) error {
	if err := b.await(ctx, func() bool { return b.host.Manager().Status()[0].Ready }); err != nil {
		return err
	}
	var samples []float64
	for i := range b.opts.Samples + 1 {
		sent := time.Now()
		if err := b.publish(ctx, 1); err != nil {
			return err
		}
		if err := b.await(ctx, func() bool { return len(b.started) > 0 }); err != nil {
			return err
		}
		samples = append(samples, (<-b.started).Sub(sent).Seconds()*1000)
		b.progress(i)
	}
	b.report.Latency = percentiles(samples[1:]) // the first job opens connections
	return nil
}

// measurePublishing fills the queue while the worker is stopped.
func (b *bench) measurePublishing(ctx context.Context) error {
	if err := b.host.Manager().Stop(b.process); err != nil {
		return err
	}
	start := time.Now()
	for sent := 0; sent < b.opts.Jobs; {
		n := min(b.opts.Jobs-sent, benchBatch, 1+benchBatchBytes/len(b.payload))
		if err := b.publish(ctx, n); err != nil {
			return err
		}
		sent += n
		b.progress(b.opts.Samples + sent)
	}
	b.report.PublishRate = rate(b.opts.Jobs, time.Since(start))
	return nil
}

// measureConsuming times the backlog from the first handler call to the last settlement.
func (b *bench) measureConsuming(ctx context.Context) error {
	b.finished.Store(0)
	if err := b.host.Manager().Start(b.process); err != nil {
		return err
	}
	err := b.await(ctx, func() bool {
		finished := int(b.finished.Load())
		b.progress(b.opts.Samples + b.opts.Jobs + finished)
		return finished >= b.opts.Jobs
	})
	if err == nil {
		b.report.ConsumeRate = rate(b.opts.Jobs, time.Unix(0, b.lastEnd.Load()).Sub(<-b.started))
	}
	return err
}

func (b *bench) publish(ctx context.Context, n int) error {
	jobs := make([]core.Outgoing, n)
	for i := range jobs {
		jobs[i].Job = &core.Job{Type: benchType, Payload: b.payload}
	}
	return cmp.Or(b.service.Publishers.Publish(ctx, b.process, jobs)...)
}

// await polls done for as long as the worker makes progress.
func (b *bench) await(ctx context.Context, done func() bool) error {
	for start := time.Now(); !done(); {
		if min(time.Since(start), time.Since(time.Unix(0, b.lastEnd.Load()))) > benchTimeout {
			status := b.host.Manager().Status()[0]
			return fmt.Errorf("no job finished within %s: %s", units.FormatDuration(benchTimeout), cmp.Or(status.Reason, "the broker delivers none"))
		}
		if !wait.Sleep(ctx, 5*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

func (b *bench) progress(done int) {
	if b.opts.Progress != nil {
		b.opts.Progress(done)
	}
}

func rate(jobs int, elapsed time.Duration) float64 {
	return math.Round(float64(jobs) / max(elapsed, time.Microsecond).Seconds())
}
