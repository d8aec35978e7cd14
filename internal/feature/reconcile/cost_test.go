package reconcile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/addresses"
	"github.com/goconsumer/consumer/internal/feature/fleet"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
	"github.com/goconsumer/consumer/transport"
	"github.com/goconsumer/consumer/transport/postgres"
	"github.com/goconsumer/consumer/transport/redis"
)

// BenchmarkSurvey reports the time of one scan of a backlog that is draining, and the share of the time for which a
// fleet scans. It fails if the last job counts as gone.
func BenchmarkSurvey(b *testing.B) {
	testenv.Full(b)
	servers := map[string]func(*testing.B) string{
		"redis": func(b *testing.B) string { return testredis.Start(b).URL() },
		"postgres": func(b *testing.B) string {
			return testsql.Start(b, testsql.Postgres, "-c", "fsync=off").TransportURL(b)
		},
	}
	for name, start := range servers {
		for _, jobs := range []int{maxSearched, 1_000_000} {
			b.Run(fmt.Sprintf("%s/%d", name, jobs), func(b *testing.B) {
				r := startDraining(b, start(b), jobs)
				var seen *scan
				for b.Loop() {
					var err error
					seen, err = r.scanProcess(b.Context(), r.Config().Process("p"))
					testenv.Must(b, err)
					survey := Survey{first: seen, second: seen}
					if survey.Verdict(Job{ID: strconv.Itoa(jobs - 1)}) == Gone {
						b.Fatal("a waiting job counts as gone")
					}
				}
				twoScans := 2 * b.Elapsed().Seconds() / float64(b.N)
				b.ReportMetric(100*twoScans/(seen.cooldown()+Interval).Seconds(), "%-of-time")
			})
		}
	}
}

func startDraining(b *testing.B, url string, jobs int) *Reconciler {
	transports := transport.Set{redis.Transport(), postgres.Transport()}
	text := fmt.Appendf(nil, "transports: {a: {url: %q}}\nstate: {transport: a}\nprocesses: {p: {transport: a, queue: q}}", url)
	cfg, err := config.Parse("consumer.yaml", text, config.Options{Transports: transports})
	testenv.Must(b, err)
	handlers := core.NewRegistry()
	testenv.Must(b, handlers.Handle("t", func(context.Context, *core.Job) error {
		time.Sleep(50 * time.Millisecond)
		return nil
	}))
	s, err := sim.OpenRoles(cfg, host.Options{
		Role: host.RoleHost, Transports: transports, Registry: handlers, Logger: slog.New(slog.DiscardHandler),
	})
	if err == nil {
		err = s.Attach(sim.With(New, fleet.New, addresses.New), sim.With(fleet.New))
	}
	testenv.Must(b, err)
	b.Cleanup(s.Close)
	batch := make([]core.Outgoing, 5000)
	for first := 0; first < jobs; first += len(batch) {
		for i := range batch {
			batch[i].Job = &core.Job{V: 1, ID: strconv.Itoa(first + i), Type: "t", Attempt: 1, Payload: []byte("{}")}
		}
		testenv.Must(b, errors.Join(s.Publishers.Publish(b.Context(), "p", batch)...))
	}
	running, err := s.Runner.NewHost(cfg.Processes, host.RunOptions{})
	testenv.Must(b, err)
	sim.New(b).Go(running.Run)
	r := sim.Part[*Reconciler](s)
	return r
}
