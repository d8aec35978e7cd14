package cli

import (
	"context"
	"log/slog"
	"os"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/deadletter"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/manage"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
)

// OpenInspector returns an Inspector for the processes of a config file. An empty path finds
// the file as the commands do. Close the Inspector after use.
func OpenInspector(path string) (*processes.Inspector, error) {
	p := &app.Program{Process: app.Process{Env: os.Environ()}, Logger: slog.New(slog.DiscardHandler)}
	cfg, err := config.Load(config.FindPath(path, nil), config.Options{Transports: p.Transports(), Formats: p.Formats()})
	if err != nil {
		return nil, err
	}
	service, err := wiring.Open(cfg, p.ServiceOptions(host.RoleHost))
	if err != nil {
		return nil, err
	}
	var usable []processes.Spec
	for _, process := range cfg.Processes {
		if errs, _ := cfg.Select([]string{process.Name}); len(errs) == 0 {
			usable = append(usable, process.Spec)
		}
	}
	return processes.NewInspector(usable, inspected{service}), nil
}

// inspected is a Service that an Inspector owns. It gives the same answers as the commands.
type inspected struct{ service *wiring.Service }

func (i inspected) Close() { i.service.Close() }

func (i inspected) Stats(ctx context.Context, process string) (core.QueueStats, error) {
	return i.service.Queues.Stats(ctx, process)
}

func (i inspected) SetPaused(ctx context.Context, process string, paused bool) error {
	change := i.service.Fleet.Resume
	if paused {
		change = i.service.Fleet.Pause
	}
	_, err := change(ctx, process)
	return err
}

func (i inspected) DeadLetters(ctx context.Context, process string) (deadletter.Store, error) {
	dead, err := manage.OpenDeadLetters(ctx, i.service.ForManage(), process)
	if err != nil {
		return nil, err
	}
	return dead.Store, nil
}
