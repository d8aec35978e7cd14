package host

import (
	"maps"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
)

// ServersOf returns the drivers of the transports that some processes and the stores use, by name. It does not connect,
// and leaves out a driver that cannot be opened.
func (s *Stores) ServersOf(isWanted func(*config.Process) bool) map[string]core.Driver {
	drivers := map[string]core.Driver{}
	for _, process := range s.Config().Processes {
		if isWanted(process) {
			drivers[process.Transport], _ = s.connections.CurrentDriver(process.Transport)
		}
	}
	if cfg := s.StateConfig(); cfg.State != nil && cfg.State.Transport != "" && s.backend == nil {
		drivers[cfg.State.Transport], _ = s.StoreDriver(cfg, cfg.State.Transport)
	}
	if cfg := s.StartupConfig(); cfg.Tracking != nil && cfg.Tracking.Transport != "" {
		drivers[cfg.Tracking.Transport], _ = s.StoreDriver(cfg, cfg.Tracking.Transport)
	}
	maps.DeleteFunc(drivers, func(_ string, driver core.Driver) bool { return driver == nil })
	return drivers
}
