package observe

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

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
	views := map[string]*hostMetrics{}
	isHost := false
	for line := range strings.Lines(h.scrape(ctx)) {
		s, ok := parseSample(line)
		if !ok {
			continue
		}
		view := views[s.labels["process"]]
		if view == nil {
			view = &hostMetrics{}
			views[s.labels["process"]] = view
		}
		switch s.name {
		case "consumer_jobs_total":
			isHost = true
			view.totals.AddOutcome(core.Outcome(s.labels["outcome"]), s.value)
		case "consumer_job_wait_seconds_sum":
			view.totals.Wait.Seconds += s.value
		case "consumer_job_wait_seconds_count":
			view.totals.Wait.Count += uint64(s.value)
		case "consumer_job_duration_seconds_sum":
			view.totals.Run.Seconds += s.value
		case "consumer_job_duration_seconds_count":
			view.totals.Run.Count += uint64(s.value)
		case "consumer_queue_in_flight":
			view.inFlight = new(int64(s.value))
		case "consumer_inflight":
			view.running = new(int64(s.value))
		case "consumer_queue_delayed":
			view.delayed = new(int64(s.value))
		}
	}
	// The serve command has only the queue gauges, and says nothing about the work of a host.
	if !isHost {
		return nil
	}
	return views
}

// AdminAddress returns the address to dial for a local host's listen address.
func AdminAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip.IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// scrape returns the host's metrics in the Prometheus text format, or "" if that fails.
func (h *hostScraper) scrape(ctx context.Context) string {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, h.url, nil)
	if err != nil {
		return ""
	}
	req.Header.Set("Authorization", "Bearer "+h.token)
	resp, err := h.client.Do(req)
	if err != nil {
		return ""
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(text)
}

// metricSample is a line such as consumer_inflight{process="orders"} 3.
type metricSample struct {
	name   string
	labels map[string]string
	value  float64
}

// parseSample reads a line with labels, as a host writes it. The parser of Prometheus would link Protobuf into every program.
func parseSample(line string) (s metricSample, ok bool) {
	name, rest, hasLabels := strings.Cut(line, "{")
	if !hasLabels || strings.HasPrefix(line, "#") {
		return s, false
	}
	s = metricSample{name: name, labels: map[string]string{}}
	for !strings.HasPrefix(rest, "}") {
		label, after, _ := strings.Cut(rest, "=")
		quoted, err := strconv.QuotedPrefix(after)
		if err != nil {
			return s, false
		}
		s.labels[label], _ = strconv.Unquote(quoted) // QuotedPrefix has checked it.
		rest = strings.TrimPrefix(after[len(quoted):], ",")
	}
	value, err := strconv.ParseFloat(strings.TrimSpace(rest[1:]), 64)
	s.value = value
	return s, err == nil
}
