package breaker

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// scrapeTimeout keeps a slow store from delaying the other metrics.
const scrapeTimeout = 500 * time.Millisecond

func (b *Breakers) collectors() []prometheus.Collector {
	open := prometheus.NewDesc("consumer_breakers_open", "Open circuit breakers.", []string{"process", "cause"}, nil)
	collect := prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
		defer cancel()
		all, _ := b.List(ctx, "") // the store logs errors
		type series struct{ process, cause string }
		counts := map[series]float64{}
		for _, s := range all {
			if s.State == Open {
				counts[series{s.Process, string(s.Cause)}]++
			}
		}
		for s, n := range counts {
			out <- prometheus.MustNewConstMetric(open, prometheus.GaugeValue, n, s.process, s.cause)
		}
	})
	return []prometheus.Collector{collect}
}
