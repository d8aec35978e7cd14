package cli_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/goconsumer/consumer"
	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/internal/testenv"
)

func runAlongside(ctx context.Context, t *testing.T, options cli.Options) int {
	path := filepath.Join(t.TempDir(), "consumer.yaml")
	const file = "transports: {main: {url: 'embedded://redis'}}\nprocesses: {orders: {transport: main, queue: orders}}\nhandlers: {other: {log: {}}}\n"
	testenv.Must(t, os.WriteFile(path, []byte(file), 0o600))
	return cli.Execute(ctx, options, cli.Process{Args: []string{"run", "--all", "--config=" + path}, Stdout: io.Discard, Stderr: io.Discard, Signals: make(chan os.Signal)})
}

func TestAlongsidePublishesThroughTheMiddlewareUntilItHasReturned(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	intercepted, stopped := 0, make(chan struct{})
	var options cli.Options
	options.Hooks.Shutdown = func(string) { close(stopped) }
	options.Handlers = func(w *consumer.Worker) {
		w.Client().Use(func(next consumer.PublishFunc) consumer.PublishFunc {
			return func(ctx context.Context, jobs []consumer.NewJob) error {
				intercepted++
				return next(ctx, jobs)
			}
		})
		consumer.Handle(w, "stop", func(context.Context, struct{}) error {
			stop()
			return nil
		})
	}
	options.Alongside = func(ctx context.Context, client *consumer.Client) error {
		_, err := client.Publish(t.Context(), "orders", "stop", struct{}{})
		if err != nil {
			return err
		}
		<-ctx.Done()
		<-stopped
		_, err = client.Publish(t.Context(), "orders", "other", struct{}{})
		return err
	}
	if code := runAlongside(ctx, t, options); code != cli.ExitOK || intercepted != 2 {
		t.Errorf("exit code %d after %d publishes", code, intercepted)
	}
}

func TestAnErrorOfAlongsideStopsTheHost(t *testing.T) {
	t.Parallel()
	fail := func(context.Context, *consumer.Client) error { return errors.New("the port is taken") }
	if code := runAlongside(t.Context(), t, cli.Options{Alongside: fail}); code != cli.ExitFailed {
		t.Errorf("exit code %d", code)
	}
}
