package combination

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/database"
	"github.com/goconsumer/consumer/database/postgres"
	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/testenv/sim"
	"github.com/goconsumer/consumer/internal/testenv/sim/wired"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/transport/all"
)

// residentArgument makes the test binary act as a resident worker.
const residentArgument = "resident-worker"

func TestMain(m *testing.M) {
	var err error
	switch {
	case len(os.Args) == 3 && os.Args[1] == residentArgument:
		err = serveResident(reportTo(os.Args[2]))
	case len(os.Args) == 3 && os.Args[1] == "--config":
		err = runHost(os.Args[2], reportTo(os.Getenv("REPORTS")))
	default:
		e2e.Main(m)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func sqlOptions() databases.Options {
	return databases.Options{Drivers: []database.Driver{postgres.Driver()}}
}

// runHost makes the test binary act as a host with the features of the stock binary, and with an observer.
func runHost(configFile string, send func(report)) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := listenAsApplication(ctx, send); err != nil {
		return err
	}
	cfg, err := config.Load(configFile, config.Options{Transports: all.Transports()})
	if err != nil {
		return err
	}
	db, err := postgres.Open(os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	registry := core.NewRegistry()
	err = errors.Join(
		registry.Handle("plain", scriptedHandler(os.Getpid(), send)),
		registry.Handle(finishingType, finisher{db: db.Pool, send: send}.handle),
	)
	if err != nil {
		return err
	}
	service, err := wired.Open(cfg, wiring.Options{
		Role: host.RoleHost, Transports: all.Transports(), Registry: registry, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
		Databases: sqlOptions(),
	}, []sim.Feature{wired.All, observer(os.Getpid(), send)})
	if err != nil {
		return err
	}
	defer service.Close()
	runner, err := service.Runner.NewHost(cfg.Processes, host.RunOptions{})
	if err != nil {
		return err
	}
	return runner.Run(ctx)
}

// reportTo returns a function that appends to a file. The program exits if that fails.
func reportTo(path string) func(report) {
	file, openErr := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	return func(r report) {
		line, encodeErr := json.Marshal(r)
		// No line crosses a page boundary, where a kill could cut the write short.
		_, writeErr := fmt.Fprintf(file, "%-1023s\n", line)
		err := errors.Join(openErr, encodeErr, writeErr)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}
