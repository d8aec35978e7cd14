package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/internal/feature/databases"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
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
	onDisk  bool  // its disk is full, not its memory
	unknown error // why it could not be probed
}

// judge classifies the error of a probe.
func (h storeHealth) judge(err error) storeHealth {
	if err == nil {
		return h
	}
	switch {
	case errors.Is(err, host.ErrEmbedded):
		h.unknown = fmt.Errorf("%s is inside a host: use that host's dashboard or REST API", h.title)
	case strings.Contains(err.Error(), "OOM "):
		h.full = true
	case pgsql.Code(err) == pgsql.CodeDiskFull:
		h.full = true
		h.onDisk = true
	default:
		h.down = err
	}
	return h
}

func probeState(ctx context.Context, s *host.Service) storeHealth {
	if s.StateConfig().State == nil {
		return storeHealth{}
	}
	health := storeHealth{subject: "state", title: "the state store", effect: "schedules, workflows and jobs with a limit or key wait"}
	health.transport = s.StateConfig().State.Transport
	health.server = serverOf(s.StateConfig(), health.transport)
	store, err := s.HostsState("checks")
	if err != nil {
		return health.judge(err)
	}
	store = store.Quiet() // a probe must not make jobs wait
	if err := store.Check(ctx); err != nil {
		return health.judge(err)
	}
	// Scripts go beyond the limit of a server that also holds queues, so Check does not notice it.
	_, health.full, _ = store.Headroom(ctx, "{check}") // an ACL for strings only refuses this probe
	return health
}

func probeTracking(ctx context.Context, s *host.Service) storeHealth {
	if s.StartupConfig().Tracking == nil {
		return storeHealth{}
	}
	health := storeHealth{subject: "tracking", title: "the tracking store", effect: "job records are missing or out of date"}
	health.transport = s.StartupConfig().Tracking.Transport
	health.server = serverOf(s.StartupConfig(), health.transport)
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	tracker, ok := host.Lookup[*tracking.Tracker](s)
	if !ok {
		return health.judge(host.ErrEmbedded)
	}
	err := tracker.Check(ctx)
	if err == nil {
		health.full, err = tracker.StoreFull(ctx)
	}
	return health.judge(err)
}

func probeDatabase(ctx context.Context, s *host.Service, entry config.Database) storeHealth {
	health := storeHealth{subject: entry.Name, title: "database " + entry.Name, effect: "its outbox and dead letters wait"}
	health.server = addressOf(entry.URL)
	db, err := databases.Open(s, entry)
	if err != nil {
		health.unknown = err
		return health
	}
	return health.judge(db.Pool.PingContext(ctx))
}

func probeStores(ctx context.Context, f *facts) []storeHealth {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probes := []func() storeHealth{f.stateStore, f.trackingStore}
	for _, entry := range f.config.Databases {
		holdsDead := slices.ContainsFunc(f.config.Processes, func(p *config.Process) bool {
			return p.DeadDatabase == entry && (len(f.onlyProcesses) == 0 || f.covers(p))
		})
		if holdsDead || f.config.Outbox.Database == entry {
			probes = append(probes, func() storeHealth { return probeDatabase(ctx, f.service, entry) })
		}
	}
	all := make([]storeHealth, len(probes))
	var group sync.WaitGroup
	for i, probe := range probes {
		group.Go(func() { all[i] = probe() })
	}
	group.Wait()
	return all
}

func storesDown(ctx context.Context, f *facts) (problems []Problem, unknown error) {
	for _, store := range f.stores() {
		unknown = cmp.Or(unknown, store.unknown)
		if store.down != nil {
			problems = append(problems, Problem{
				Severity: Critical, Subject: store.subject,
				Message: fmt.Sprintf("%s is down, so %s: %s", store.title, store.effect, describe(store.down)),
				Remedy:  cmp.Or(pgsql.Remedy(store.down), "start the server, or correct its address or permissions"),
				Page:    page("processes"), Command: command("doctor"),
				outage: outage{user: store.title, server: store.server, cause: rootCause(store.down)},
			})
			f.nameFullPool(ctx, &problems[len(problems)-1], store.transport, store.down)
		}
	}
	return problems, unknown
}

func storesFull(_ context.Context, f *facts) (problems []Problem, unknown error) {
	for _, store := range f.stores() {
		unknown = cmp.Or(unknown, store.unknown)
		if store.full {
			remedy := "raise maxmemory, or free memory"
			if store.onDisk {
				remedy = "free or add disk space"
			}
			problems = append(problems, Problem{
				Severity: Critical, Subject: store.subject, Message: store.title + " is full",
				Remedy: remedy, Page: page("processes"), Command: command("doctor"),
				outage: outage{user: store.title, server: store.server, cause: causeFull},
			})
		}
	}
	return problems, unknown
}

// blamedStores returns the ids of the problems of the stores that an error names.
func (f *facts) blamedStores(text string) (ids []string) {
	for _, store := range f.stores() {
		hasTitle := store.title != "" && strings.Contains(text, strings.TrimPrefix(store.title, "the "))
		hasAddress := strings.Contains(store.server, ":") && strings.Contains(text, store.server)
		if hasTitle || hasAddress {
			ids = append(ids, idOf("store_down", store.subject), idOf("store_full", store.subject))
		}
	}
	return ids
}
