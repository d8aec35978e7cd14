package describe

import (
	"errors"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/host"
)

// ProcessInfo describes a process as configured.
type ProcessInfo struct {
	Process      string        `json:"process"`
	Enabled      bool          `json:"enabled"`
	Transport    string        `json:"transport"`
	URL          string        `json:"url"` // masked
	Queue        string        `json:"queue"`
	Replicas     int           `json:"replicas"`
	Concurrency  int           `json:"concurrency"`
	Types        []string      `json:"types"` // the filter; empty = every registered type
	Handlers     []HandlerInfo `json:"handlers"`
	Capabilities *Capabilities `json:"capabilities"` // null if known only after subscribing
}

// HandlerInfo describes a handler that a process can run.
type HandlerInfo struct {
	Type string `json:"type"` // a type or pattern
	Kind string `json:"kind"` // its key in the config, or go
}

// Capabilities rates each feature of a transport as native, emulated, weaker or none.
type Capabilities struct {
	Delay          string   `json:"delay"`
	Priority       string   `json:"priority"`
	OrderKey       string   `json:"order_key"`
	OrderPartition string   `json:"order_partition"`
	OrderQueue     string   `json:"order_queue"`
	CrashCount     string   `json:"crash_count"`
	AtomicSettle   string   `json:"atomic_settle"`
	Notes          []string `json:"notes"`
}

// Describe lists all processes without contacting a broker. A misconfigured process is
// listed without handlers or capabilities.
func Describe(roles *host.Roles) ([]ProcessInfo, error) {
	infos := []ProcessInfo{}
	for _, process := range roles.Config().Processes {
		info, err := Process(roles, process)
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	return infos, nil
}

// Process describes one process with its handlers.
func Process(roles *host.Roles, process *config.Process) (ProcessInfo, error) {
	registry, err := roles.Runner.Patterns(process.Name)
	if err != nil {
		return ProcessInfo{}, err
	}
	endpoint, _ := host.FindEndpoint(roles.Config(), process.Transport)
	info := ProcessInfo{
		Process: process.Name, Enabled: process.Enabled, Transport: process.Transport, URL: mask.URL(endpoint.URL),
		Queue: process.Queue, Replicas: process.Replicas, Concurrency: process.Concurrency,
		Types: append([]string{}, process.Types...), Handlers: []HandlerInfo{},
	}
	if view, err := registry.View(process.Types); err == nil {
		for _, pattern := range view.Types() {
			kind := "go"
			if entry, ok := host.FindHandler(roles.Config(), process.Name, pattern); ok {
				kind, _ = host.HandlerKind(entry)
			}
			info.Handlers = append(info.Handlers, HandlerInfo{pattern, kind})
		}
	}
	if c, err := CapabilitiesOf(roles.Connections, process); err == nil {
		label := [...]string{core.SupportNone: "none", core.SupportWeaker: "weaker", core.SupportEmulated: "emulated", core.SupportNative: "native"}
		info.Capabilities = &Capabilities{
			Delay: label[c.Delay], Priority: label[c.Priority], OrderKey: label[c.OrderKey], OrderPartition: label[c.OrderPartition],
			OrderQueue: label[c.OrderQueue], CrashCount: label[c.CrashCount], AtomicSettle: label[c.AtomicSettle], Notes: c.Notes,
		}
	}
	return info, nil
}

// CapabilitiesOf returns the capabilities that a process's driver declares without connecting, or
// errors.ErrUnsupported if it declares none before subscribing.
func CapabilitiesOf(connections *host.Connections, process *config.Process) (core.Capabilities, error) {
	driver, err := connections.CurrentDriver(process.Transport)
	if err != nil {
		return core.Capabilities{}, err
	}
	return DeclaredCapabilities(driver, connections.Binding(process))
}

// DeclaredCapabilities is CapabilitiesOf for a driver and a binding.
func DeclaredCapabilities(driver core.Driver, b core.Binding) (core.Capabilities, error) {
	switch driver := driver.(type) {
	case interface{ Capabilities() core.Capabilities }:
		return driver.Capabilities(), nil
	case interface {
		CapabilitiesOf(core.Binding) (core.Capabilities, error)
	}:
		return driver.CapabilitiesOf(b)
	}
	return core.Capabilities{}, errors.ErrUnsupported
}
