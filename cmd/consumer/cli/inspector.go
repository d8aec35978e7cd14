package cli

import (
	"log/slog"
	"os"

	"github.com/goconsumer/consumer/cmd/consumer/cli/internal/app"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/ops/observe"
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
	return observe.NewInspector(service), nil
}
