package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goconsumer/consumer/internal/base/wait"
	"github.com/goconsumer/consumer/internal/base/writeerr"
	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/tracking"
)

// probeTimeout is how long a server may take before it counts as down.
const probeTimeout = 3 * time.Second

// storeHealth is the result of probing one store. The zero value is a healthy store, or none.
type storeHealth struct {
	// subject is the name of the store in the config.
	subject string
	title   string
	// effect says what an outage of the store does to jobs.
	effect string
	server string
	// transport is "" for an entry of databases.
	transport string

	down    error
	full    bool
	refusal error // why it takes no writes, if an error has told
	since   time.Time
	unknown error // why it could not be probed
}

// judge classifies the error of a probe.
func (h storeHealth) judge(err error) storeHealth {
	if err == nil {
		return h
	}
	cause := writeerr.CauseOf(err)
	if cause.RefusesWrites() {
		h.refusal = err
	}
	switch {
	case errors.Is(err, host.ErrEmbedded):
		h.unknown = fmt.Errorf("%s is inside a host: use that host's dashboard or REST API", h.title)
	case cause == writeerr.Full, cause == writeerr.DiskFull:
		h.full = true
	default:
		h.down = err
	}
	return h
}

func probeState(ctx context.Context, stores *host.Stores) storeHealth {
	if stores.StateConfig().State == nil {
		return storeHealth{}
	}
	health := storeHealth{subject: "state", title: "the state store", effect: "schedules, workflows and jobs with a limit or an idempotency key wait"}
	health.transport = stores.StateConfig().State.Transport
	health.server = serverOf(stores.StateConfig(), health.transport)
	store, err := stores.HostsState("checks")
	if err != nil {
		return health.judge(err)
	}
	store = store.Quiet() // a probe must not make jobs wait
	if err := store.Check(ctx); err != nil {
		return health.judge(err)
	}
	// Scripts go beyond the limit of a server that also holds queues, so Check does not notice it.
	_, health.full, err = store.Headroom(ctx, "{check}")
	if err != nil {
		return health.judge(err)
	}
	return health
}

// StoppedWithTracking says whether "all", "some" or "none" of the enabled processes stop while the tracking store is down.
// They do if the config has them wait for it, or if its server is their broker too.
func StoppedWithTracking(cfg *config.Config) string {
	if cfg.Tracking == nil {
		return "none"
	}
	var someStop, someRun bool
	for _, p := range cfg.Processes {
		stops := cfg.Tracking.OnOutage != tracking.OutageRun || serverOf(cfg, p.Transport) == serverOf(cfg, cfg.Tracking.Transport)
		someStop = someStop || (p.Enabled && stops)
		someRun = someRun || (p.Enabled && !stops)
	}
	switch {
	case someStop && someRun:
		return "some"
	case someStop:
		return "all"
	}
	return "none"
}

func probeTracking(ctx context.Context, deps *Deps) storeHealth {
	if deps.StartupConfig().Tracking == nil {
		return storeHealth{}
	}
	health := storeHealth{subject: "tracking", title: "the tracking store", effect: "jobs wait"}
	if StoppedWithTracking(deps.StartupConfig()) != "all" {
		health.effect = "job records are missing or out of date"
	}
	health.transport = deps.StartupConfig().Tracking.Transport
	health.server = serverOf(deps.StartupConfig(), health.transport)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tracker := deps.Tracker
	if tracker == nil {
		return health.judge(host.ErrEmbedded)
	}
	err := tracker.Check(ctx)
	if err == nil {
		health.full, err = tracker.Retention.IsStoreFull(ctx)
	}
	return health.judge(err)
}

func probeDatabase(ctx context.Context, feature *databases.Pools, entry config.Database) storeHealth {
	health := storeHealth{subject: entry.Name, title: "database " + entry.Name, effect: "its outbox and dead letters wait"}
	health.server = addressOf(entry.URL)
	db, err := feature.Open(entry)
	if err != nil {
		health.unknown = err
		return health
	}
	return health.judge(db.Pool.PingContext(ctx))
}

func (f *facts) databasesInUse() (used []config.Database) {
	for _, entry := range f.config.Databases {
		holdsDead := slices.ContainsFunc(f.config.Processes, func(p *config.Process) bool {
			return p.DeadDatabase == entry && (len(f.onlyProcesses) == 0 || f.covers(p))
		})
		if holdsDead || f.config.Outbox.Database == entry {
			used = append(used, entry)
		}
	}
	return used
}

func probeStores(ctx context.Context, f *facts) []storeHealth {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probes := []func() storeHealth{f.stateStore, f.trackingStore}
	for _, entry := range f.databasesInUse() {
		probes = append(probes, func() storeHealth { return probeDatabase(ctx, f.deps.Databases, entry) })
	}
	return wait.All(probes, func(probe func() storeHealth) storeHealth { return f.withWriteErrors(probe()) })
}

func storesDown(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	for _, store := range f.stores() {
		unknown = cmp.Or(unknown, store.unknown)
		if store.down == nil {
			continue
		}
		cause := diagnose(ctx, f.deps.Connections, store.transport, store.down)
		event := store.title + " is down"
		if writeerr.CauseOf(cause) == writeerr.Unreachable {
			event = cannotReach(f.deps.Settings, store.title)
		}
		if writeerr.CauseOf(cause) == writeerr.NoConnections {
			event = store.title + noConnectionLeft
		}
		if isTableLock(cause) {
			event = store.title + " is blocked"
		}
		problems = append(problems, Problem{
			Severity: Critical, Subject: store.subject, Since: store.since,
			Message: fmt.Sprintf("%s, so %s: %s", event, store.effect, describe(cause)), brief: event + ", so " + store.effect,
			Remedy: remedyOf(cause), Page: page("processes"), Command: command("doctor"),
			outage: outage{user: store.title, server: store.server, cause: writeerr.CauseOf(cause)},
		})
	}
	return problems, unknown
}

func storesFull(_ context.Context, f *facts) (problems []Problem, unknown error) {
	for _, store := range f.stores() {
		unknown = cmp.Or(unknown, store.unknown)
		if !store.full {
			continue
		}
		problem := Problem{
			Severity: Critical, Subject: store.subject, Message: store.title + " is full", Since: store.since,
			Remedy: "raise maxmemory, or free memory", Page: page("processes"), Command: command("doctor"),
			outage: outage{user: store.title, server: store.server, cause: writeerr.Full},
		}
		problem.brief = problem.Message
		if store.refusal != nil {
			problem.Message += ": " + describe(store.refusal)
			problem.Remedy = remedyOf(store.refusal)
		}
		problems = append(problems, problem)
	}
	return problems, unknown
}

// storeProblems returns the ids of the problems of the stores that the jobs of a process may wait for.
func storeProblems(cfg *config.Config, name string) (ids []string) {
	subjects := []string{"state"}
	if cfg.Tracking != nil && cfg.Tracking.OnOutage != tracking.OutageRun {
		subjects = append(subjects, "tracking")
	}
	if process := cfg.Process(name); process != nil && process.DeadDatabase.Name != "" {
		subjects = append(subjects, process.DeadDatabase.Name)
	}
	for _, subject := range subjects {
		ids = append(ids, idOf("store_down", subject), idOf("store_full", subject))
	}
	return ids
}
