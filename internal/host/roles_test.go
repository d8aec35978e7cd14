package host

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/core/drivertest"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/transport"
)

// openOn opens a host whose processes a and b use driver.
func openOn(t *testing.T, driver core.Driver, features ...Attachment) *Roles {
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
	s, err := Open(cfg, Options{Role: RoleHost, Transports: transports, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.Features.Attach(features...)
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
		publish := func(process string, timeout time.Duration, want error) {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if err := cmp.Or(s.Publishers.Publish(ctx, process, []core.Outgoing{{Job: &core.Job{Type: "x"}}})...); !errors.Is(err, want) {
					t.Errorf("publish to %s within %s: %v, want %v", process, timeout, err, want)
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
		s := openOn(t, drivertest.NewMemory(drivertest.Shape{}).Open(), Attachment{Run: func(context.Context) error {
			runs++
			switch runs {
			case 1:
				panic("bug")
			case 2:
				return io.EOF
			}
			return core.Setupf("table is missing")
		}})
		host, err := s.Runner.NewHost(s.Config().Processes, RunOptions{})
		if err == nil {
			err = host.Run(t.Context())
		}
		if supervision.ExitCode(err) != supervision.ExitConfig || runs != 3 {
			t.Errorf("Run = %v after %d runs", err, runs)
		}
	})
}
