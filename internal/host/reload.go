package host

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"syscall"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// Reload is a config that a Host has accepted and not applied yet.
type Reload struct {
	host     *Host
	config   *config.Config
	picked   []*config.Process
	setup    processes.Setup
	reroutes int
	restarts map[string]int
	pools    workerPools
	rollouts []rollout
	// dir is the working directory of the new workers.
	dir string
}

// PrepareReload checks a new config and changes nothing. Reloads must not overlap.
func (h *Host) PrepareReload(cfg *config.Config, picked []*config.Process) (*Reload, error) {
	reroutes := h.reroutes
	if rerouted(h.runner.Config(), cfg) {
		reroutes++
	}
	if err := h.refuseReload(cfg, picked); err != nil {
		return nil, err
	}
	pools := workerPools{}
	setup, err := h.setup(cfg, picked, pools)
	if err != nil {
		return nil, err
	}
	restartChildren(cfg, setup, reroutes)
	restarts := h.restartForWorkers(cfg, setup, pools)
	if _, err := processes.New(setup.Specs, h.managerOptions(setup)); err != nil {
		return nil, err
	}
	return &Reload{host: h, config: cfg, picked: picked, setup: setup, reroutes: reroutes, restarts: restarts, pools: pools}, nil
}

// refuseReload opens a client on the new config, whose transports the host may not have yet. So far, only
// subscribers can be refused.
func (h *Host) refuseReload(cfg *config.Config, picked []*config.Process) error {
	runner := h.runner
	hasSubscribers := slices.ContainsFunc(picked, func(p *config.Process) bool { return len(runner.queues.Subscribers(p.Name)) > 0 })
	if !hasSubscribers || runner.Embedded() {
		return nil
	}
	next, err := Open(cfg, Options{Transports: runner.connections.transports, Drivers: runner.connections.given, StateBackend: runner.stores.backend, Logger: runner.Logger()})
	if err != nil {
		return err
	}
	defer next.Close()
	return h.refusal(context.Background(), next, picked)
}

// Config returns the new config.
func (r *Reload) Config() *config.Config { return r.config }

// Apply switches to the new config and restarts only the processes that changed. It fails only
// if the host is not running. A feature may delay it until ctx ends.
func (r *Reload) Apply(ctx context.Context) (supervision.Changes, error) {
	h, runner, cfg := r.host, r.host.runner, r.config
	before := runner.config.Swap(cfg) // the processes that start now read it
	runner.connections.credentials.update(cfg)
	commitRollouts(r.rollouts)
	h.announceHosting(ctx, r.picked)
	changes, err := h.manager.Reload(r.setup)
	if err != nil {
		runner.config.Store(before)
	}
	runner.publishers.pool.drop(func(name string) bool { return !sameQueue(before, cfg, name) })
	if err != nil {
		return changes, err
	}
	h.reroutes = r.reroutes
	h.restarts = r.restarts
	h.pools = r.pools
	runner.connections.drivers.closeExcept(cfg.Transports)
	h.exportProcesses(changes.Started, changes.Stopped)
	runner.warnOfUnappliedChanges()
	for _, a := range runner.features.list {
		if a.Reloaded != nil {
			a.Reloaded(cfg)
		}
	}
	r.replaceWorkersOfChildren(changes)
	return changes, nil
}

// NoteReload records the result of a reload, for the status check.
func (h *Host) NoteReload(err error) {
	if err == nil {
		h.reloadError.Store(nil)
		return
	}
	h.reloadError.Store(new(Masked(err)))
}

// ReloadError says why the latest reload was refused, or returns "".
func (h *Host) ReloadError() string {
	text := h.reloadError.Load()
	if text == nil {
		return ""
	}
	return *text
}

// rerouted reports whether a process of a has another queue or broker in b.
func rerouted(a, b *config.Config) bool {
	return slices.ContainsFunc(a.Processes, func(old *config.Process) bool {
		next := b.Process(old.Name)
		if next == nil {
			return false
		}
		before, _ := FindEndpoint(a, old.Transport)
		after, _ := FindEndpoint(b, next.Transport)
		return old.Queue != next.Queue || before.URL != after.URL
	})
}

// restartChildren makes the manager restart child processes with Go handlers after each
// reroute. They hold a snapshot of the config and would keep publishing to the old queue.
func restartChildren(cfg *config.Config, setup processes.Setup, reroutes int) {
	for i, spec := range setup.Specs {
		if reroutes == 0 || spec.Isolation != supervision.IsolationOS {
			continue
		}
		inGo := func(pattern string) bool {
			_, configured := FindHandler(cfg, spec.Name, pattern)
			return !configured
		}
		view, err := setup.RegistryOf(spec.Name).View(spec.Types)
		if err == nil && slices.ContainsFunc(view.Types(), inGo) {
			setup.Specs[i].Revision += "/" + strconv.Itoa(reroutes)
		}
	}
}

// restartForWorkers makes the manager restart the failed processes that have resident workers,
// because new code may repair them. It returns the new counts.
func (h *Host) restartForWorkers(cfg *config.Config, setup processes.Setup, pools workerPools) map[string]int {
	failed := map[string]bool{}
	for _, status := range h.manager.Status() {
		failed[status.Name] = status.State == supervision.StateFailed
	}
	restarts := map[string]int{}
	for i, spec := range setup.Specs {
		if len(pools.usedBy(cfg, setup, spec)) == 0 {
			continue
		}
		n := h.restarts[spec.Name]
		if failed[spec.Name] {
			n++
		}
		if n > 0 {
			restarts[spec.Name] = n
			setup.Specs[i].Revision += "+" + strconv.Itoa(n)
		}
	}
	return restarts
}

// sameQueue reports whether a process and its endpoint are equal in two configs.
func sameQueue(a, b *config.Config, name string) bool {
	if a.Process(name) == nil || b.Process(name) == nil {
		return false
	}
	before, after := *a.Process(name), *b.Process(name)
	// Decoders have state, so DecoderRevision is compared instead.
	before.Decoder = nil
	after.Decoder = nil
	return reflect.DeepEqual(before, after) && sameEndpoint(a, b, before.Transport)
}

// setup translates a config for the process manager. It adds the resident workers to pools.
func (h *Host) setup(cfg *config.Config, picked []*config.Process, pools workerPools) (processes.Setup, error) {
	registry, err := h.registryOf(cfg, "", pools)
	if err != nil {
		return processes.Setup{}, err
	}
	setup := processes.Setup{Endpoints: cfg.Transports, Registry: registry, Registries: map[string]*core.Registry{}, Child: h.child(cfg)}
	for _, process := range picked {
		if needsOwnRegistry(cfg, process.Name) || h.runner.hooks.RegistryOf != nil {
			setup.Registries[process.Name], err = h.registryOf(cfg, process.Name, pools)
			if err != nil {
				return setup, err
			}
		}
		view, err := setup.RegistryOf(process.Name).View(process.Types)
		if err != nil {
			return setup, core.Setupf("process %s: %s", process.Name, err)
		}
		if err := h.runner.checkHandlers(cfg, process, view.Types(), registry); err != nil {
			return setup, err
		}
		if h.exporter != nil {
			h.exporter.ExpectTypes(process.Name, view.Types()...)
		}
		spec := process.Spec
		spec.Revision, err = revision(cfg, *process, view.Types())
		if err != nil {
			return setup, err
		}
		setup.Specs = append(setup.Specs, spec)
	}
	if h.runner.Role() != RoleChild {
		WarnMissingCommands(cfg, h.runner.Logger())
	}
	return setup, nil
}

// revision covers the settings that the manager does not compare itself: the process's
// handlers and its feature keys. It is a hash because handlers may hold secrets.
func revision(cfg *config.Config, process config.Process, patterns []string) (string, error) {
	name := process.Name
	hasWorkers := slices.ContainsFunc(patterns, func(pattern string) bool {
		entry, _ := FindHandler(cfg, name, pattern)
		return entry.Worker != nil
	})
	var workDir string
	if process.Isolation == supervision.IsolationOS && !hasWorkers {
		// Such a child process follows the host into a new release by a restart.
		// Unlike os.Getwd, this resolves symbolic links. The result is empty if the directory was deleted.
		workDir, _ = syscall.Getwd()
	}
	credentials := fixedCredentials(cfg, &process)
	process.Spec = processes.Spec{}
	process.Enabled = true
	parts := []any{process, workDir, credentials, cfg.State != nil} // a new state store adds stages to every process
	for _, pattern := range patterns {
		entry, _ := FindHandler(cfg, name, pattern)
		parts = append(parts, entry)
	}
	text, err := json.Marshal(parts)
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:]), err
}
