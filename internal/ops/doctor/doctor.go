// Package doctor checks a config against its servers.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/describe"
	"github.com/goconsumer/consumer/internal/ops/observe"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// doctorTimeout bounds the checks of one process.
const doctorTimeout = time.Minute

// searchPatience bounds the search for the queues of one transport.
const searchPatience = 20 * time.Second

// Deps are the parts of a program that the checks use. Each feature adds its own checks through Features.
type Deps struct {
	*host.Roles
	Observe *observe.Deps
}

// Run checks the settings and brokers of the given processes and topics. It changes nothing.
func Run(ctx context.Context, deps *Deps, picked, topics []*config.Process) ([]host.Finding, error) {
	described := make([]describe.ProcessInfo, len(picked))
	for i, process := range picked {
		info, err := describe.Process(deps.Roles, process)
		if err != nil {
			return nil, err
		}
		described[i] = info
	}
	bounded, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	results := make([][]host.Finding, len(picked)+len(topics))
	searched := observe.OnePerTransport(picked)
	var wg sync.WaitGroup
	for i, process := range picked {
		wg.Go(func() {
			c := &checkup{deps: deps, Checkup: host.Checkup{Process: process}}
			c.broker(bounded)
			if slices.Contains(searched, process) {
				c.unservedQueues(bounded)
			}
			c.decoder(bounded)
			c.changeOrder()
			c.deadLetterStore(bounded)
			c.deadLetterPolicy()
			deps.Features.DiagnoseFeatures(bounded, &c.Checkup)
			c.handlers(described[i].Handlers)
			c.shutdownTimeout()
			results[i] = c.Findings
		})
	}
	for i, topic := range topics {
		wg.Go(func() {
			c := &checkup{deps: deps, Checkup: host.Checkup{Process: topic}}
			c.broker(bounded)
			results[len(picked)+i] = c.Findings
		})
	}
	stalled := stalls(bounded, deps.Features)
	wg.Wait()
	return append([]host.Finding{}, append(slices.Concat(results...), stalled...)...), ctx.Err()
}

// stalls reports the stalled work of all processes, because the config may lack the one that it waits for.
func stalls(ctx context.Context, features *host.Features) (findings []host.Finding) {
	for _, stall := range features.Stalls(ctx) {
		c := host.Checkup{Process: &config.Process{Spec: processes.Spec{Name: stall.Process}}}
		c.Add("stalled", transport.SeverityWarning, stall.Message, "this work waits until a host takes it", stall.Fix())
		findings = append(findings, c.Findings...)
	}
	return findings
}

// checkup runs the checks of one process.
type checkup struct {
	host.Checkup
	deps *Deps
}

func (c *checkup) broker(ctx context.Context) {
	_, diagnoser, err := host.DriverAs[transport.Diagnoser](c.deps.Connections.OrTopic(), c.Process.Name, "doctor")
	switch {
	case errors.Is(err, host.ErrEmbedded):
		c.Add("persistence", transport.SeverityDataLoss, "the broker is embedded",
			"all jobs are lost when the program exits", "use a real broker outside development")
		return
	case errors.Is(err, errors.ErrUnsupported):
		c.Add("broker", transport.SeverityInfo, err.Error(), "the broker's settings were not checked", "check its persistence settings yourself")
		_, err = observe.Stats(ctx, c.deps.Queues, c.Process.Name)
	case err == nil:
		var findings []transport.Finding
		findings, err = diagnoser.Diagnose(ctx, c.deps.Binding(c.Process))
		if err == nil && !slices.ContainsFunc(findings, func(f transport.Finding) bool { return f.Check == "connection" }) {
			c.Add("connection", transport.SeverityOK, "connected and logged in", "", "")
		}
		for _, f := range findings {
			c.Add(f.Check, f.Severity, f.Message, f.Consequence, f.Fix)
		}
	}
	if err != nil {
		c.Failed("connection", err, "no job can be published or run")
	}
}

// unservedQueues names the queues on the process's transport whose jobs nobody runs.
func (c *checkup) unservedQueues(ctx context.Context) {
	const check, unchecked = "queues", "jobs in a queue that no process has may go unnoticed"
	if slices.ContainsFunc(c.Findings, func(f host.Finding) bool { return f.Severity == transport.SeverityError }) {
		return
	}
	found, searching, err := observe.SearchTransport(ctx, c.deps.Observe, c.Process, searchPatience)
	for _, queue := range found {
		c.Add(check, transport.SeverityWarning, queue.String(), "they do not run", queue.Remedy())
	}
	switch {
	case errors.Is(err, observe.ErrNoQueueSearch):
		return
	case err != nil:
		c.Add(check, transport.SeverityInfo, err.Error(), unchecked, "allow the search, as the transport's page in the manual describes")
	case searching:
		c.Add(check, transport.SeverityInfo, "the server has too many keys to search them all", unchecked, "keep the queues in a database of their own")
	case len(found) == 0:
		c.Add(check, transport.SeverityOK, "no other queue has jobs that wait without a worker", "", "")
	}
}

// deadLetterStore checks a store outside the process's own transport.
func (c *checkup) deadLetterStore(ctx context.Context) {
	if c.Process.DeadLetter.Driver == config.DeadSQL { // the databases feature checks it
		return
	}
	if _, err := c.deps.Queues.CountDead(ctx, c.Process, nil); err != nil {
		c.Failed("dead_letters", err, "failed jobs stay in the queue until the dead-letter store works")
		return
	}
	dead := c.Process.DeadLetter
	if dead.Driver != supervision.DeadRedisList || dead.Transport == c.Process.Transport {
		return
	}
	driver, _ := c.deps.Connections.CurrentDriver(dead.Transport) // CountDead has reported any error
	if diagnoser, ok := driver.(transport.Diagnoser); ok {
		findings, _ := diagnoser.Diagnose(ctx, core.Binding{Process: c.Process.Name, Queue: c.Process.Queue, Logger: c.deps.Logger()})
		for _, f := range findings {
			if f.Severity == transport.SeverityDataLoss {
				c.Add("dead_letters", f.Severity, "transport "+dead.Transport+": "+f.Message, f.Consequence, f.Fix)
			}
		}
	}
}

func (c *checkup) deadLetterPolicy() {
	dead := c.Process.DeadLetter
	switch {
	case dead.Driver == supervision.DeadLogOnly:
		c.Add("dead_letters", transport.SeverityDataLoss, "dead_letter.driver is log_only",
			"a job that fails permanently is dropped and cannot be replayed", "set dead_letter.driver: auto")
	case dead.MaxLen > 0 && dead.OnFull == core.OnFullDropOldest:
		c.Add("dead_letters", transport.SeverityDataLoss, "dead_letter.on_full is drop_oldest",
			fmt.Sprintf("only the newest %d dead letters are kept", dead.MaxLen), "set dead_letter.on_full: stop")
	}
}

func (c *checkup) handlers(handlers []describe.HandlerInfo) {
	isInWorker := c.deps.Config().Path == "" // The config is from a manifest.
	if len(handlers) == 0 && !isInWorker {
		c.Add("handlers", transport.SeverityWarning, "this program has no handlers for the process",
			"run refuses to start it", "add a handlers section, or use the program that has the Go handlers")
	}
	for _, handler := range handlers {
		entry, _ := host.FindHandler(c.deps.Config(), c.Process.Name, handler.Type)
		_, command := host.HandlerKind(entry)
		if problem, fix := host.CheckCommand(command); problem != "" {
			c.Add("handlers", transport.SeverityError, "handler "+handler.Type+": "+problem, "jobs of this type cannot run", fix)
		} else if len(command) > 0 {
			c.Add("handlers", transport.SeverityOK, "handler "+handler.Type+": found "+command[0], "", "")
		}
		if limit := c.Process.HandlerTimeout; entry.HTTP != nil && limit > 0 && entry.HTTP.Timeout > limit {
			c.Add("timeouts", transport.SeverityWarning,
				fmt.Sprintf("handler %s: http.timeout %s exceeds handler_timeout %s", handler.Type, units.FormatDuration(entry.HTTP.Timeout), units.FormatDuration(limit)),
				"a slow request is cancelled and retried while the server may still be working on it", "raise handler_timeout or lower http.timeout")
		}
	}
}

func (c *checkup) shutdownTimeout() {
	const longerThanAnySupervisor = 24 * time.Hour
	p := c.Process
	allowsLonger := p.HandlerTimeout <= 0 || p.HandlerTimeout > p.ShutdownTimeout
	if allowsLonger && p.ShutdownTimeout < longerThanAnySupervisor {
		c.Add("timeouts", transport.SeverityInfo, "handler_timeout allows jobs longer than shutdown_timeout ("+units.FormatDuration(p.ShutdownTimeout)+")",
			"a shutdown interrupts such jobs, and they run again from the start",
			"if jobs take that long, let them save checkpoints, or raise shutdown_timeout and your supervisor's stop timeout")
	}
}
