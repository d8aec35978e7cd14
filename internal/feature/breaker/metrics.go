package breaker

import (
	"context"
	"time"

	"github.com/goconsumer/consumer/internal/host"
)

// scrapeTimeout keeps a slow store from delaying the other metrics.
const scrapeTimeout = 500 * time.Millisecond

func (b *Breakers) metrics() (all []host.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	breakers, _ := b.List(ctx, "") // the store logs errors
	type series struct{ process, cause string }
	counts := map[series]float64{}
	for _, s := range breakers {
		if s.State == Open {
			counts[series{s.Process, string(s.Cause)}]++
		}
	}
	open := host.Metric{Name: "consumer_breakers_open", Help: "Open circuit breakers."}
	for s, n := range counts {
		all = append(all, open.With("process", s.process).With("cause", s.cause).Is(n))
	}
	return all
}
