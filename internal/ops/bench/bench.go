// Package bench measures the broker of a process with no-op jobs.
package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/processes"
)

const (
	benchType       = "consumer.bench"
	benchBatch      = 256
	benchBatchBytes = 4 << 20
	// benchTimeout limits the time without progress, and the time to remove the queue.
	benchTimeout = time.Minute
)

// Options configure Run.
type Options struct {
	// Jobs is the number of jobs with which the rates are measured.
	Jobs int
	// Samples is the number of jobs with which the latency is measured.
	Samples     int
	PayloadSize int // bytes
	Concurrency int // 0 means the concurrency of the process
	// Progress is called with the number of steps done, up to Steps. It may be nil.
	Progress func(done int)
}

// Steps is the last value that Progress receives.
func (o Options) Steps() int { return o.Samples + 2*o.Jobs }

// Report holds the results of Run. Rates are jobs per second.
type Report struct {
	Process string `json:"process"`
	// Queue names the temporary queue.
	Queue       string  `json:"queue"`
	Jobs        int     `json:"jobs"`
	PayloadSize int     `json:"payload_bytes"`
	Concurrency int     `json:"concurrency"`
	PublishRate float64 `json:"publish_rate"`
	ConsumeRate float64 `json:"consume_rate"`
	// Latency is the time from a publish to the start of its handler, on an idle queue.
	Latency Percentiles `json:"latency_ms"`
}

// Percentiles summarise a sample.
type Percentiles struct {
	P50 float64 `json:"p50"`
	P90 float64 `json:"p90"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// percentiles uses the nearest-rank method. It sorts values, which must not be empty.
func percentiles(values []float64) Percentiles {
	slices.Sort(values)
	at := func(percent int) float64 { return values[(len(values)*percent+99)/100-1] }
	return Percentiles{at(50), at(90), at(99), at(100)}
}

// Run measures a process's broker with no-op jobs. It uses the process's transport
// settings on a temporary queue, which it removes even if ctx ends. Features are off.
func Run(ctx context.Context, roles *host.Roles, name string, opts Options) (report Report, err error) {
	if opts.Jobs < 1 || opts.Samples < 1 || opts.Concurrency < 0 {
		return report, host.Errorf(host.ErrInvalid, "the numbers of jobs and samples must be at least 1, and concurrency must not be negative")
	}
	process, queuer, err := host.DriverAs[brokerops.TemporaryQueuer](roles.Connections, name, "bench")
	if err != nil {
		return report, err
	}
	if opts.PayloadSize >= process.MaxSize {
		return report, host.Errorf(host.ErrInvalid, "a payload of %d bytes does not fit max_size of process %s (%d bytes)", opts.PayloadSize, name, process.MaxSize)
	}
	if _, err := observe.Stats(ctx, roles.Queues, name); host.IsUnreachable(err) { // fail before there is anything to remove
		return report, err
	}
	temporary, remove, err := queuer.TemporaryQueue(roles.Binding(process), "consumer-bench-"+strings.ToLower(rand.Text()[:10]))
	if err != nil {
		return report, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), benchTimeout)
		defer cancel()
		if removeErr := remove(ctx); removeErr != nil {
			err = errors.Join(err, fmt.Errorf("remove the temporary queue %s: %w", temporary.Queue, removeErr))
		}
	}()
	b, err := newBench(roles.Connections, process, temporary, opts)
	if err != nil {
		return report, err
	}
	defer b.service.Close()
	err = b.run(ctx)
	return b.report, err
}

// newBench creates a private host with one process on the temporary queue.
func newBench(connections *host.Connections, model *config.Process, temporary core.Binding, opts Options) (*bench, error) {
	driver, err := connections.CurrentDriver(model.Transport)
	if err != nil {
		return nil, err
	}
	process := &config.Process{Spec: processes.Spec{
		Name: temporary.Process, Transport: model.Transport, Queue: temporary.Queue, Options: temporary.Options, MaxSize: model.MaxSize,
		Concurrency: cmp.Or(opts.Concurrency, model.Concurrency), Priority: temporary.Priority, Ordering: temporary.Ordering, Accept: temporary.Accept,
		RetryOrder: temporary.RetryOrder, RetryOrderIsAssumed: temporary.RetryOrderIsAssumed, FairBy: temporary.FairBy, OrderBy: temporary.OrderBy,
	}}
	b := &bench{opts: opts, process: process.Name, started: make(chan time.Time, 1)}
	b.payload = []byte(`["` + strings.Repeat("x", max(opts.PayloadSize-len(`[""]`), 0)) + `"]`)
	b.report = Report{Process: model.Name, Queue: process.Queue, Jobs: opts.Jobs, PayloadSize: len(b.payload), Concurrency: process.Concurrency}
	registry := core.NewRegistry()
	if err := registry.Handle(benchType, b.handle); err != nil {
		return nil, err
	}
	cfg := &config.Config{Transports: connections.Config().Transports, Processes: []*config.Process{process}}
	b.service, err = host.Open(cfg, host.Options{
		Role: host.RoleHost, Registry: registry, Drivers: map[string]core.Driver{model.Transport: driver}, Logger: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		b.host, err = b.service.Runner.NewHost(cfg.Processes, host.RunOptions{Listeners: []core.Listener{b.listen}})
	}
	return b, err
}
