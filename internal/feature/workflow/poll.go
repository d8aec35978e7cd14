package workflow

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/goconsumer/consumer/internal/state"
)

const (
	pollInterval = time.Second
	// idlePollInterval applies while no workflow is stored.
	idlePollInterval = 10 * time.Second
)

// poll handles timeouts, deletion and expired leases while a host runs.
func (w *Workflows) poll(ctx context.Context, hasState bool) error {
	if !hasState {
		return nil
	}
	store, err := w.open()
	if err != nil {
		return nil //nolint:nilerr // submitting and running steps report it
	}
	// An account that lacks the permissions must not log errors until it uses workflows.
	quiet, inMemory := store.Quiet(), w.service.StateConfig().State.Transport == ""
	for inUse := false; ctx.Err() == nil; {
		polled := quiet
		if inUse {
			polled = store
		}
		replies, err := polled.Run(ctx, pollScript, state.Call{Key: storeKey, Args: w.publishable()})
		e := w.effectsOf(replies)
		if err == nil {
			inUse = len(replies) > 0
			w.metrics.latest.Store(&e.other)
		}
		if len(e.more) > 0 {
			w.driveLater(effects{more: e.more})
		}
		if w.publishAll(ctx, e.released, publishWait); len(e.other) > 0 && e.other[0][0] == "busy" {
			continue
		}
		var timer <-chan time.Time
		changed := w.changed
		if inUse {
			timer, changed = time.After(pollInterval), nil
		} else if !inMemory { // otherwise only this program can store a workflow
			timer = time.After(idlePollInterval)
		}
		select {
		case <-timer:
		case <-changed:
			inUse = true
		case <-ctx.Done():
		}
	}
	return nil
}

// publishable returns each process with the number of steps to take: none if a publish has just failed.
func (w *Workflows) publishable() (args []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, process := range w.service.Config().Processes {
		limit := callSteps
		if time.Since(w.failedAt[process.Name]) < publishRetry {
			limit = 0
		}
		args = append(args, process.Name, strconv.Itoa(limit))
	}
	return args
}

// metrics reports the figures of the latest poll. They cover the whole store.
type metrics struct{ latest atomic.Pointer[[][]string] }

var (
	storedDesc      = prometheus.NewDesc("consumer_workflows", "Workflows in the state store.", []string{"state"}, nil)
	finishedDesc    = prometheus.NewDesc("consumer_workflows_finished_total", "Workflows that have ended, on all hosts.", []string{"state"}, nil)
	unpublishedDesc = prometheus.NewDesc("consumer_workflow_steps_unpublished", "Workflow steps that are ready and that their broker has not confirmed.", []string{"process"}, nil)
)

func (m *metrics) collect(out chan<- prometheus.Metric) {
	latest := m.latest.Load()
	if latest == nil {
		return
	}
	for _, r := range *latest {
		switch r[0] {
		case "unpublished":
			out <- prometheus.MustNewConstMetric(unpublishedDesc, prometheus.GaugeValue, float64(number(r[2])), r[1])
		case "state":
			if out <- prometheus.MustNewConstMetric(storedDesc, prometheus.GaugeValue, float64(number(r[2])), r[1]); State(r[1]) != Running {
				out <- prometheus.MustNewConstMetric(finishedDesc, prometheus.CounterValue, float64(number(r[3])), r[1])
			}
		}
	}
}
