package ops

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// openOn opens a host's Service whose processes a and b use driver.
func openOn(t *testing.T, driver core.Driver, features ...Feature) *Service {
	t.Helper()
	transports := transport.Set{{Name: "test", Schemes: []string{"test"}, Open: func(transport.Endpoint) (core.Driver, error) { return driver, nil }}}
	cfg, err := config.Parse("test.yaml", []byte(`
transports: {t: {url: "test://"}}
processes: {a: {transport: t, queue: a}, b: {transport: t, queue: b}}
handlers: {x: {log: {}}}
`), config.Options{Transports: transports})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(cfg, Options{Role: RoleHost, Transports: transports, Features: features, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// slowDriver takes an hour to open a publisher of queue a.
type slowDriver struct {
	core.Driver
	opened atomic.Int32
}

func (d *slowDriver) OpenPublisher(ctx context.Context, b core.Binding) (core.PublishPort, error) {
	if b.Queue == "a" {
		select {
		case <-time.After(time.Hour):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	d.opened.Add(1)
	return d.Driver.OpenPublisher(ctx, b)
}

func TestConcurrentPublishersShareOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		driver := &slowDriver{Driver: drivertest.NewMemory(drivertest.Shape{}).Open()}
		s := openOn(t, driver)
		var wg sync.WaitGroup
		publish := func(process string, patience time.Duration, want error) {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if err := cmp.Or(s.Publish(ctx, process, []core.Outgoing{{Job: &core.Job{Type: "x"}}})...); !errors.Is(err, want) {
					t.Errorf("publish to %s within %s: %v, want %v", process, patience, err, want)
				}
			})
			synctest.Wait()
		}
		publish("a", time.Minute, context.DeadlineExceeded) // must not fail those that wait for it
		publish("a", 2*time.Hour, nil)
		publish("a", 2*time.Hour, nil)
		publish("b", time.Second, nil)
		wg.Wait()
		if n := driver.opened.Load(); n != 2 {
			t.Errorf("%d publishers were opened, want 2", n)
		}
	})
}

func TestBackgroundWorkIsRestartedUntilASetupError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := 0
		s := openOn(t, drivertest.NewMemory(drivertest.Shape{}).Open(), func(*Service) (Attachment, error) {
			return Attachment{Run: func(context.Context) error {
				switch runs++; runs {
				case 1:
					panic("bug")
				case 2:
					return io.EOF
				}
				return core.Setupf("table is missing")
			}}, nil
		})
		host, err := s.NewHost(s.Config().Processes, HostOptions{})
		if err == nil {
			err = host.Run(t.Context())
		}
		if processes.ExitCode(err) != processes.ExitConfig || runs != 3 {
			t.Errorf("Run = %v after %d runs", err, runs)
		}
	})
}

func TestCommandsNameWhatATransportLacks(t *testing.T) {
	s := openOn(t, drivertest.NewMemory(drivertest.Shape{}).Open())
	_, moveErr := s.Move(t.Context(), "a", "b", MoveOptions{})
	_, diffErr := s.DiffTopology(t.Context(), "a")
	_, benchErr := s.Bench(t.Context(), "a", BenchOptions{Jobs: 1, Samples: 1})
	for command, err := range map[string]error{"move": moveErr, "topology": diffErr, "bench": benchErr} {
		if !errors.Is(err, errors.ErrUnsupported) || err.Error() != "transport t does not support "+command {
			t.Errorf("%s: %v", command, err)
		}
	}
}

func TestRetryScheduleAddsUpAllWaits(t *testing.T) {
	got := retrySchedule("*", core.RetryPolicy{MaxAttempts: 1_000_003, BaseDelay: time.Second, MaxDelay: 4 * time.Second, Jitter: 0.5})
	if got.Total != (Span{4_000_003, 6_000_004.5}) || len(got.Steps) != maxListedRetries || got.Steps[1] != (RetryStep{3, Span{2, 3}, Span{3, 4.5}}) {
		t.Errorf("got %+v", got)
	}
}

func TestPercentilesUseTheNearestRank(t *testing.T) {
	if got := percentiles([]float64{10, 9, 8, 7, 6, 5, 4, 3, 2, 1}); got != (Percentiles{5, 9, 10, 10}) {
		t.Errorf("got %+v", got)
	}
}

func TestMoveRewritesABodyOnlyToKeepItsMeaning(t *testing.T) {
	const spaced = `{ "jobType": "x", "jobId": "a" }`
	for _, c := range []struct {
		from       processes.Spec
		key        string
		body, want string
	}{
		{body: spaced, want: spaced},
		{body: "not JSON", want: "not JSON"},
		{body: `{"jobType":"x"}`, want: `"jobId":"from-broker"`},
		{body: spaced, key: "k", want: `"partitionKey":"k"`},
		{from: processes.Spec{DefaultJobType: "raw"}, body: `[1.0]`, want: `"jobType":"raw","payload":[1.0]`},
		{from: processes.Spec{Format: core.FormatDelayQueue}, body: `{"id":"a","topic":"x"}`, want: `"jobId":"a","jobType":"x"`},
	} {
		m := &move{from: &config.Process{Spec: c.from}, to: &config.Process{}}
		if got := m.message(transport.StoredJob{Body: []byte(c.body), ID: "from-broker", Key: c.key}); !strings.Contains(string(got.Body), c.want) || got.Delay != 0 {
			t.Errorf("%s became %s with delay %s, want %s", c.body, got.Body, got.Delay, c.want)
		}
	}
}
