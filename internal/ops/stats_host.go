package ops

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// hostCounters reads what a running host has done from the metrics of its admin
// address. A nil one knows nothing.
type hostCounters struct {
	local  prometheus.Gatherer // set if the host is this program
	url    string
	client *http.Client
}

// newHostCounters is nil when the config does not say where a host answers.
func newHostCounters(admin *config.Admin) *hostCounters {
	if admin == nil {
		return nil
	}
	if _, port, err := net.SplitHostPort(admin.Listen); err != nil || port == "0" {
		return nil
	}
	return &hostCounters{
		url:    fmt.Sprintf("http://%s/metrics", AdminAddress(admin.Listen)),
		client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: statsTimeout}, // no proxy stands before it
	}
}

// hostView is what a running host says of one process.
type hostView struct {
	settled  float64 // jobs that have ended for good since the host started
	inFlight *int64  // jobs that it has taken, or runs; nil = it does not say
	delayed  *int64
	activity activityTotals
}

// read returns what the host says of its processes; nil when no host answers.
func (h *hostCounters) read(ctx context.Context) map[string]*hostView {
	if h == nil {
		return nil
	}
	families := h.gather(ctx)
	if families == nil {
		return nil
	}
	views := map[string]*hostView{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			labels := map[string]string{}
			for _, label := range metric.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			view := views[labels["process"]]
			if view == nil {
				view = &hostView{}
				views[labels["process"]] = view
			}
			view.activity.add(family.GetName(), core.Outcome(labels["outcome"]), metric)
			switch family.GetName() {
			case "consumer_jobs_total":
				switch core.Outcome(labels["outcome"]) {
				case core.OutcomeSuccess, core.OutcomeDiscarded, core.OutcomeDead:
					view.settled += metric.GetCounter().GetValue()
				}
			case "consumer_queue_in_flight":
				view.inFlight = new(int64(metric.GetGauge().GetValue()))
			case "consumer_queue_delayed":
				view.delayed = new(int64(metric.GetGauge().GetValue()))
			}
		}
	}
	return views
}

// AdminAddress is where a host on this machine that listens at listen is reached.
func AdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// gather returns the host's metrics, or nil if it does not answer.
func (h *hostCounters) gather(ctx context.Context) []*dto.MetricFamily {
	if h.local != nil {
		families, _ := h.local.Gather() // partial results are still useful
		return families
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, h.url, nil)
	if err != nil {
		return nil
	}
	resp, err := h.client.Do(req)
	if err != nil {
		return nil
	}
	defer func() { _ = resp.Body.Close() }()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil
	}
	return slices.Collect(maps.Values(families))
}
