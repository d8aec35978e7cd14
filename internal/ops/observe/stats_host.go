package observe

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// hostScraper reads the Prometheus metrics of a host in another program. A nil scraper returns no metrics.
type hostScraper struct {
	url    string
	token  string // needed if some token is limited to processes
	client *http.Client
}

// newHostScraper returns nil unless the config has an admin address with a fixed port.
func newHostScraper(admin *config.Admin) *hostScraper {
	if admin == nil {
		return nil
	}
	if _, port, err := net.SplitHostPort(admin.Listen); err != nil || port == "0" {
		return nil
	}
	return &hostScraper{
		url:    fmt.Sprintf("http://%s/metrics", AdminAddress(admin.Listen)),
		token:  admin.Token,
		client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: statsTimeout}, // ignores HTTP_PROXY
	}
}

// hostMetrics holds a running host's metrics for one process.
type hostMetrics struct {
	totals   host.Totals
	inFlight *int64 // prefetched or running; nil = not reported
	delayed  *int64
	// running counts the handlers that are running.
	running *int64
}

// readOwnHost has no counts of jobs at the broker, because this program's samples include what its host knows.
func readOwnHost(h *host.Host) map[string]*hostMetrics {
	views := map[string]*hostMetrics{}
	for _, status := range h.Manager().Status() {
		views[status.Name] = &hostMetrics{totals: h.Totals(status.Name), running: new(int64(status.Running))}
	}
	return views
}

// read returns the host's metrics by process, or nil if the host is unreachable.
func (h *hostScraper) read(ctx context.Context) map[string]*hostMetrics {
	if h == nil {
		return nil
	}
	families := h.gather(ctx)
	if families == nil {
		return nil
	}
	views := map[string]*hostMetrics{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			labels := map[string]string{}
			for _, label := range metric.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			view := views[labels["process"]]
			if view == nil {
				view = &hostMetrics{}
				views[labels["process"]] = view
			}
			switch family.GetName() {
			case "consumer_jobs_total":
				view.totals.AddOutcome(core.Outcome(labels["outcome"]), metric.GetCounter().GetValue())
			case "consumer_job_wait_seconds":
				addHistogram(&view.totals.Wait, metric.GetHistogram())
			case "consumer_job_duration_seconds":
				addHistogram(&view.totals.Run, metric.GetHistogram())
			case "consumer_queue_in_flight":
				view.inFlight = new(int64(metric.GetGauge().GetValue()))
			case "consumer_inflight":
				view.running = new(int64(metric.GetGauge().GetValue()))
			case "consumer_queue_delayed":
				view.delayed = new(int64(metric.GetGauge().GetValue()))
			}
		}
	}
	// The serve command has only the queue gauges, and says nothing about the work of a host.
	if !slices.ContainsFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == "consumer_jobs_total" }) {
		return nil
	}
	return views
}

func addHistogram(total *host.Durations, h *dto.Histogram) {
	total.Seconds += h.GetSampleSum()
	total.Count += h.GetSampleCount()
}

// AdminAddress returns the address to dial for a local host's listen address.
func AdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// gather returns the host's metric families, or nil if the scrape fails.
func (h *hostScraper) gather(ctx context.Context) []*dto.MetricFamily {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, h.url, nil)
	if err != nil {
		return nil
	}
	req.Header.Set("Authorization", "Bearer "+h.token)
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
