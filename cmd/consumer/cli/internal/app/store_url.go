package app

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/mask"
	"github.com/goconsumer/consumer/internal/feature/manifest"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/wiring"
	"github.com/goconsumer/consumer/processes"
	"github.com/goconsumer/consumer/transport"
)

// manifestTimeout bounds the wait for the store of --url.
const manifestTimeout = 8 * time.Second

// programCommands take no --url. They need handlers, files, one host's address, or settings that no manifest has.
var programCommands = []string{"run", "serve", "debug", "demo", "bench", "init", "config", "topology", "notify", "start", "stop", "restart"}

// takesURL is given the words that follow the program's name.
func takesURL(words string) bool {
	return !slices.ContainsFunc(programCommands, func(name string) bool { return strings.HasPrefix(words+" ", name+" ") })
}

// ReadURL builds the config of a command that has --url.
func (p *Program) ReadURL(cmd *cobra.Command) error {
	// Help and completion read no config.
	if len(p.URLs) == 0 || !cmd.HasParent() || cmd.Hidden || cmd.Name() == "help" {
		return nil
	}
	name := CommandName(cmd)
	url := p.URLs[0]
	store := urlStore{urls: p.URLs, transports: p.Transports(), logger: p.Logger}
	kind, _ := store.transports.Find(url)
	switch {
	case !takesURL(name):
		return UsageErrorf("%s needs settings that only the service's program has, so it takes no --url", name)
	case p.ConfigPath != "" || p.AppConfig != "":
		return UsageErrorf("--url replaces the config, so it cannot be combined with --config or --app-config")
	case !kind.Traits.HostsStores && !kind.Traits.HostsTables:
		return UsageErrorf("--url must be the URL of a Redis or PostgreSQL; for a service on another broker, give that of its WithState first")
	case name == "db migrate" && !kind.Traits.HostsTables:
		return UsageErrorf("--url is not the URL of a PostgreSQL, and only that has tables to migrate")
	case name == "db migrate": // There may be no tables to read yet.
		p.View = &manifest.View{Config: manifest.StoreConfig(url)}
		return store.checkSchema(cmd.Context(), false)
	}
	view, err := store.readManifests(cmd.Context())
	if code := pgsql.Code(err); code == pgsql.CodeNoTable || code == pgsql.CodeNoSchema {
		return store.checkSchema(cmd.Context(), true)
	}
	if err != nil {
		return BrokerError(fmt.Errorf("read the queues of %s: %w", mask.URL(url), err))
	}
	p.View = view
	p.changesQueues = slices.Contains([]string{"move", "empty", "rewind"}, name) || (strings.HasPrefix(name, "dlq ") && IsAudited(cmd))
	if name == "erase" && len(view.Gaps) > 0 { // It would leave data behind.
		return view.Gaps[0].Err()
	}
	if strings.HasPrefix(name, "jobs ") || name == "failures" {
		return p.checkRecords()
	}
	return nil
}

// urlStore is the server of the first --url.
type urlStore struct {
	urls       []string
	transports transport.Set
	logger     *slog.Logger
}

func (s urlStore) readManifests(ctx context.Context) (*manifest.View, error) {
	brokers, err := s.otherBrokers()
	if err != nil {
		return nil, err
	}
	service, err := wiring.Build(manifest.StoreConfig(s.urls[0], brokers...), wiring.Options{Role: host.RoleClient, Transports: s.transports, Logger: s.logger})
	if err != nil {
		return nil, err
	}
	defer service.Close()
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	return service.Manifests.Read(ctx)
}

// checkSchema refuses a URL that misses the schema with the service's tables, because a migration would create a second
// set. lacksTables is set for a command that has failed for want of them.
func (s urlStore) checkSchema(ctx context.Context, lacksTables bool) error {
	cfg := manifest.StoreConfig(s.urls[0])
	service, err := host.Open(cfg, host.Options{Role: host.RoleClient, Transports: s.transports, Logger: s.logger})
	if err != nil {
		return err
	}
	defer service.Close()
	db, err := service.Connections.TablesOf(cfg.Transports[0])
	if err != nil || (db.Schema() != "" && !lacksTables) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	others, _ := pgsql.SchemasOutOfPath(ctx, db) // The command reports a server that fails.
	url := mask.URL(s.urls[0])
	switch {
	case len(others) > 0:
		return core.Setupf("%s does not lead to the tables of consumer in that database: add search_path=%s to the URL, or name another schema for new ones",
			url, strings.Join(others, " or search_path="))
	case lacksTables:
		return core.Setupf("%s has no tables of consumer: check the database and its search_path, or start the service first", url)
	}
	return nil
}

// otherBrokers names each further --url after its kind.
func (s urlStore) otherBrokers() (brokers []processes.Endpoint, _ error) {
	for _, url := range s.urls[1:] {
		kind, isKnown := s.transports.Find(url)
		isRepeated := slices.ContainsFunc(brokers, func(other processes.Endpoint) bool { return other.Name == kind.Name })
		if !isKnown || isRepeated {
			return nil, UsageErrorf("each further --url must be that of a different kind of broker, and %s is not", mask.URL(url))
		}
		brokers = append(brokers, processes.Endpoint{Name: kind.Name, URL: url})
	}
	return brokers, nil
}

// checkRecords fails if a command would find no job records, and names the queues whose records it leaves out.
func (p *Program) checkRecords() error {
	for _, gap := range p.View.Gaps {
		if gap.Part != manifest.Records {
			continue
		}
		if p.View.Config.Tracking == nil {
			return gap.Err()
		}
		p.Notice("%s, so its records are left out", gap.Reason)
	}
	return nil
}

// CanRun reports whether a command line that starts with "consumer" works after Invocation.
func (p *Program) CanRun(line string) bool {
	return p.View == nil || takesURL(strings.TrimPrefix(line, "consumer "))
}
