package cli

import (
	"log/slog"
	"os"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/ops"
	"github.com/goconsumer/consumer/processes"
)

// OpenInspector reads a config file (path "" finds it as every verb does) and makes an
// Inspector of all its processes whose transport this version has. Close it after
// use.
func OpenInspector(path string) (*processes.Inspector, error) {
	p := &program{process: Process{Env: os.Environ()}, logger: slog.New(slog.DiscardHandler)}
	cfg, err := config.Load(config.FindPath(path, nil), config.Options{Transports: p.transports()})
	if err != nil {
		return nil, err
	}
	service, err := ops.Open(cfg, p.serviceOptions(ops.RoleHost))
	if err != nil {
		return nil, err
	}
	inspector, err := service.Inspector()
	if err != nil {
		service.Close()
	}
	return inspector, err
}
