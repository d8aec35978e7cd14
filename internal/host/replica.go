package host

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/brokerops"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/shared/eventlog"
	"github.com/goconsumer/consumer/internal/shared/supervision"
	"github.com/goconsumer/consumer/processes"
)

// replicaSetup is the startup message for a child process. The config is a snapshot, so a
// restarted child is not affected by later edits of the file.
type replicaSetup struct {
	Process string
	Replica int
	Config  config.Snapshot
	Brokers map[string]string // URLs of the parent's embedded brokers

	// The configs that define the stores, if they differ from Config.
	Startup, State *config.Snapshot
}

func (h *Host) child(cfg *config.Config) func(processes.Spec, int) (processes.Launcher, error) {
	if h.opts.Child == nil {
		return nil
	}
	return func(spec processes.Spec, replica int) (processes.Launcher, error) {
		brokers, err := h.runner.connections.embeddedURLs(cfg)
		if err != nil {
			return nil, err
		}
		setup := replicaSetup{Process: spec.Name, Replica: replica, Config: cfg.Snapshot(), Brokers: brokers}
		if first := h.runner.StartupConfig(); first != cfg {
			setup.Startup = new(first.Snapshot())
		}
		if first := h.runner.StateConfig(); first != cfg && first.State != nil {
			setup.State = new(first.Snapshot())
		}
		encoded, err := json.Marshal(setup)
		if err != nil {
			return nil, err
		}
		return h.opts.Child(spec, replica, encoded)
	}
}

// embeddedURLs starts all embedded brokers, since a child may publish to any process.
func (c *Connections) embeddedURLs(cfg *config.Config) (map[string]string, error) {
	c.drivers.mu.Lock()
	defer c.drivers.mu.Unlock()
	urls := map[string]string{}
	for _, endpoint := range cfg.Transports {
		if !brokerops.IsEmbedded(c.effectiveURL(endpoint)) {
			continue
		}
		address, err := c.dialURL(endpoint)
		if err != nil {
			return nil, err
		}
		urls[endpoint.Name] = address
	}
	return urls, nil
}

// ServeReplica runs, in a child process, the replica that the parent describes over link. open is Open with the
// program's features. It shuts down gracefully when ctx ends, and immediately when abort ends.
func ServeReplica(ctx, abort context.Context, link *processes.Link, opts Options, hooks processes.Hooks, open Opener) error {
	roles, setup, err := openChild(link, opts, open)
	if err != nil {
		link.Refuse(err)
		return err
	}
	defer roles.Close()
	h, err := roles.Runner.newReplicaHost(link, setup, hooks)
	if err != nil {
		link.Refuse(err)
		return err
	}
	defer h.commands.Kill()
	defer context.AfterFunc(abort, h.manager.Abort)()
	link.OnRefresh(h.replaceOwnWorkers)
	link.OnNotify(h.Instructed)
	return link.Serve(ctx, h.manager)
}

// Opener is the type of Open.
type Opener func(*config.Config, Options) (*Roles, error)

func openChild(link *processes.Link, opts Options, open Opener) (roles *Roles, setup replicaSetup, err error) {
	if err := json.Unmarshal(link.Setup(), &setup); err != nil {
		return nil, setup, fmt.Errorf("read the replica's setup: %w", err)
	}
	restore := func(snapshot *config.Snapshot) (cfg *config.Config) {
		if snapshot != nil && err == nil {
			cfg, err = config.Restore(*snapshot, config.Options{Transports: opts.Transports, Formats: opts.Formats})
		}
		return cfg
	}
	cfg := restore(&setup.Config)
	opts.startupConfig = restore(setup.Startup)
	opts.stateConfig = restore(setup.State)
	if err != nil {
		return nil, setup, err
	}
	opts.Role = RoleChild
	opts.Embedded = setup.Config.Embedded
	opts.parentBrokers = setup.Brokers
	roles, err = open(cfg, opts)
	return roles, setup, err
}

func (r *Runner) newReplicaHost(link *processes.Link, replica replicaSetup, hooks processes.Hooks) (*Host, error) {
	process, err := r.Process(replica.Process)
	if err != nil {
		return nil, err
	}
	if process.MemoryLimit > 0 { // The garbage collector keeps below the limit that the parent enforces.
		debug.SetMemoryLimit(process.MemoryLimit / 10 * 9)
	}
	h := &Host{runner: r, opts: RunOptions{Hooks: hooks}, pools: workerPools{}}
	h.addHandler = h.register
	h.listeners = []core.Listener{link.Listener(), eventlog.Listener(r.Logger().With("replica", replica.Replica), h.logsSuccess)}
	// The parent decides how many replicas run and when one is replaced.
	single := *process
	single.Isolation = supervision.IsolationGoroutine
	single.Replicas = 1
	single.MemoryLimit = 0
	single.Recycle = processes.Recycle{}
	single.Restart.Limit = 1
	setup, err := h.setup(r.Config(), []*config.Process{&single}, h.pools)
	if err != nil {
		return nil, err
	}
	h.pools = h.pools.usedBy(r.Config(), setup, setup.Specs[0])
	options := h.managerOptions(setup)
	options.FirstReplica = replica.Replica
	h.manager, err = processes.New(setup.Specs, options)
	if err != nil {
		return nil, err
	}
	r.setHost(h)
	return h, nil
}
