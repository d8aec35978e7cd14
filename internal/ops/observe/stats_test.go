package observe

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/engineapi/eventkind"
	"github.com/goconsumer/consumer/internal/feature/metrics"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/transport/all"
)

func dash[T any](v *T) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprint(*v)
}

func TestHostMetricsCompleteBrokerStats(t *testing.T) {
	t.Parallel()
	view := &hostMetrics{inFlight: new(int64(4)), delayed: new(int64(3))}
	for _, c := range []struct {
		family                 string
		ready, delayed, flight *int64 // as reported by the broker
		want                   string
	}{
		{"redis", new(int64(9)), new(int64(1)), new(int64(2)), "9 1 2"},
		{"amqp", new(int64(9)), nil, nil, "9 3 4"},
		{"amqp", new(int64(9)), new(int64(5)), new(int64(1)), "9 5 4"},
		{"kafka", new(int64(9)), new(int64(5)), nil, "5 5 4"},
		{"kafka", new(int64(2)), new(int64(5)), nil, "0 5 4"},
	} {
		s := core.QueueStats{Ready: c.ready, Delayed: c.delayed, InFlight: c.flight}
		broker, _ := all.Transports().Find(c.family + "://")
		view.complete(broker.Traits, &s)
		if got := fmt.Sprintf("%s %s %s", dash(s.Ready), dash(s.Delayed), dash(s.InFlight)); got != c.want {
			t.Errorf("%s: ready, delayed, in flight %s, want %s", c.family, got, c.want)
		}
	}
}

func TestRateComesFromTheHostOrTheBacklog(t *testing.T) {
	t.Parallel()
	start := time.Now()
	then := func(settled *float64, waiting *int64) reading {
		r := reading{at: start, waiting: waiting}
		if settled != nil {
			r.totals = &host.Totals{Settled: *settled}
		}
		return r
	}
	now := func(settled *float64, waiting *int64) reading {
		r := then(settled, waiting)
		r.at = start.Add(2 * time.Second)
		return r
	}
	for name, c := range map[string]struct {
		then, now reading
		want      string
	}{
		"a host":                {then(new(10.0), new(int64(5))), now(new(25.0), new(int64(9))), "7.5"},
		"an idle host":          {then(new(10.0), nil), now(new(10.0), nil), "0"},
		"a host that restarted": {then(new(10.0), new(int64(9))), now(new(2.0), new(int64(5))), "-"},
		"a host that came":      {then(nil, new(int64(9))), now(new(2.0), new(int64(5))), "-"},
		"fewer waiting":         {then(nil, new(int64(9))), now(nil, new(int64(5))), "2"},
		"more waiting":          {then(nil, new(int64(5))), now(nil, new(int64(9))), "-"},
		"as many waiting":       {then(nil, new(int64(5))), now(nil, new(int64(5))), "-"},
		"nothing known":         {then(nil, nil), now(nil, nil), "-"},
		"tenths":                {then(new(0.0), nil), now(new(0.33), nil), "0.2"},
	} {
		if got := dash(c.now.since(c.then)); got != c.want {
			t.Errorf("%s: rate %s, want %s", name, got, c.want)
		}
	}
}

func TestHostScraperCountsFinalOutcomes(t *testing.T) {
	t.Parallel()
	status, body := http.StatusOK, `# TYPE consumer_jobs_total counter
consumer_jobs_total{outcome="success",process="a",type="x"} 3
consumer_jobs_total{outcome="success",process="a",type="y"} 4
consumer_jobs_total{outcome="dead",process="a",type="y"} 2
consumer_jobs_total{outcome="requeued",process="a",type="y"} 9
consumer_jobs_total{outcome="requeued",process="b",type="other"} 1
# TYPE consumer_queue_in_flight gauge
consumer_queue_in_flight{process="b"} 5
# TYPE consumer_queue_delayed gauge
consumer_queue_delayed{process="c"} 6
`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	counters := newHostScraper(&config.Admin{Listen: strings.TrimPrefix(server.URL, "http://")})
	views := counters.read(t.Context())
	for name, want := range map[string]string{"a": "9 - -", "b": "0 5 -", "c": "0 - 6"} {
		v := views[name]
		if v == nil || fmt.Sprintf("%v %v %v", v.totals.Settled, dash(v.inFlight), dash(v.delayed)) != want {
			t.Errorf("of %s: %+v, want %s", name, v, want)
		}
	}
	body = "no metrics {"
	if counters.read(t.Context()) != nil {
		t.Error("a response that is not metrics gave numbers")
	}
	status, body = http.StatusNotFound, ""
	if counters.read(t.Context()) != nil {
		t.Error("an error page gave numbers")
	}
	server.Close()
	if counters.read(t.Context()) != nil {
		t.Error("an unreachable host gave numbers")
	}
	for listen, url := range map[string]string{":9090": "http://127.0.0.1:9090/metrics", "0.0.0.0:1": "http://127.0.0.1:1/metrics", "[::]:1": "http://127.0.0.1:1/metrics", "h:1": "http://h:1/metrics"} {
		if h := newHostScraper(&config.Admin{Listen: listen}); h.url != url {
			t.Errorf("%s is asked at %s, want %s", listen, h.url, url)
		}
	}
	if newHostScraper(nil) != nil || newHostScraper(&config.Admin{Listen: "127.0.0.1:0"}) != nil {
		t.Error("an unknown address is scraped")
	}
}

func TestHostScraperReadsWhatAHostExports(t *testing.T) {
	t.Parallel()
	const process = "a \"b\", c=}\\\né"
	exporter := metrics.New()
	for _, cost := range []time.Duration{time.Second, 2 * time.Second} {
		exporter.Listener()(&core.Event{Kind: eventkind.Started, Process: process, Wait: 2 * cost})
		exporter.Listener()(&core.Event{Kind: eventkind.Finished, Process: process, Type: `{x="y"}`, Outcome: core.OutcomeSuccess, Cost: cost})
	}
	server := httptest.NewServer(exporter.Handler())
	defer server.Close()
	view := newHostScraper(&config.Admin{Listen: strings.TrimPrefix(server.URL, "http://")}).read(t.Context())[process]
	wait, run := host.Durations{Seconds: 6, Count: 2}, host.Durations{Seconds: 3, Count: 2}
	if view == nil || view.totals.Settled != 2 || view.totals.Wait != wait || view.totals.Run != run {
		t.Errorf("got %+v", view)
	}
}
