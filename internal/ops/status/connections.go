package status

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goconsumer/consumer/internal/base/connlimit"
	"github.com/goconsumer/consumer/internal/host"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/sqldb"
)

const (
	postgresRemedy = "raise that limit, close other connections, lower pool_max_conns in the URL, or connect through a pooler such as PgBouncer"
	redisRemedy    = "raise maxclients, close other connections, or run fewer hosts with a higher concurrency"
)

// limitedServer is a server that takes only so many connections.
type limitedServer struct {
	// name is that of the transport or database in the config.
	name, title, address, remedy string
	read                         func() (connlimit.Usage, error)
}

// meterPatience is the longest time for which the checks wait for readMeters. They then get few connections until it ends.
const meterPatience = 100 * time.Millisecond

// awaitMeters precedes the checks, whose calls would each open a connection. They would count those, and could
// take the last ones from the application.
func (f *facts) awaitMeters() {
	done := make(chan struct{})
	go func() {
		f.meters()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(meterPatience):
	}
}

// readMeters returns the usage of each transport whose driver has a meter.
func readMeters(ctx context.Context, f *facts) map[string]connlimit.Usage {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	usages := map[string]connlimit.Usage{}
	var mu sync.Mutex
	var reading sync.WaitGroup
	for name, driver := range f.deps.Stores.ServersOf(f.covers) {
		meter := connlimit.MeterOf(driver)
		if meter == nil {
			continue
		}
		reading.Go(func() {
			usage, _ := meter.Usage(ctx) // Other checks report a server that fails.
			mu.Lock()
			defer mu.Unlock()
			usages[name] = usage
		})
	}
	reading.Wait()
	return usages
}

// scarceConnections warns while logins still succeed. A server that refuses them is down.
func scarceConnections(ctx context.Context, f *facts) (problems []Problem, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	servers := slices.Concat(limitedTransports(ctx, f), limitedDatabases(ctx, f))
	usages := make([]connlimit.Usage, len(servers))
	var reading sync.WaitGroup
	for i, server := range servers {
		reading.Go(func() { usages[i], _ = server.read() }) // Other checks report a server that fails.
	}
	reading.Wait()
	isListed := map[string]bool{}
	for i, server := range servers {
		usage := usages[i]
		limit := server.address + " " + usage.Setting
		if !usage.IsScarce() || isListed[limit] {
			continue
		}
		isListed[limit] = true
		problems = append(problems, Problem{
			Severity: Warning, Subject: server.name, Incident: "server:" + digest(server.address),
			Message: fmt.Sprintf("%s is running out of connections: %s%s", server.title, usage, ourShare(ctx, f, server, usage)),
			Remedy:  server.remedy, Page: page("hosts"), Command: command("doctor"),
		})
	}
	return problems, nil
}

// ourShare asks the hosts if the server cannot tell.
func ourShare(ctx context.Context, f *facts, server limitedServer, usage connlimit.Usage) string {
	if usage.Ours > 0 {
		return fmt.Sprintf(", and consumer holds %d of them", usage.Ours)
	}
	held := 0
	for transport, n := range f.deps.Fleet.ReadConnections(ctx) {
		if serverOf(f.config, transport) == server.address {
			held += n
		}
	}
	if held == 0 {
		return ", and no host reports any of them"
	}
	return fmt.Sprintf(", and the listed hosts hold %d of them", min(held, usage.Used))
}

func limitedTransports(ctx context.Context, f *facts) (servers []limitedServer) {
	drivers := f.deps.Stores.ServersOf(f.covers)
	for _, name := range slices.Sorted(maps.Keys(drivers)) {
		server := limitedServer{name: name, title: "the server of transport " + name, address: serverOf(f.config, name)}
		database, isSQL := drivers[name].(host.SQLDriver)
		meter := connlimit.MeterOf(drivers[name])
		switch {
		case isSQL:
			server.remedy = postgresRemedy
			server.read = func() (usage connlimit.Usage, _ error) {
				err := pgsql.Read(ctx, database.StoreDB(), pgsql.ConnectionUsage(&usage))
				return usage, err
			}
		case meter != nil:
			server.remedy = redisRemedy
			server.read = func() (connlimit.Usage, error) { return f.meters()[name], nil }
		default:
			continue
		}
		servers = append(servers, server)
	}
	return servers
}

func limitedDatabases(ctx context.Context, f *facts) (servers []limitedServer) {
	for _, entry := range f.databasesInUse() {
		db, err := f.deps.Databases.Open(entry)
		if err != nil || db.Dialect != sqldb.Postgres {
			continue
		}
		read := func() (usage connlimit.Usage, _ error) {
			query := pgsql.ConnectionUsage(&usage)
			err := db.Read(ctx, func(tx *sqldb.Tx) error {
				return tx.Each(ctx, query.SQL, nil, func(rows *sql.Rows) (bool, error) { return true, query.Each(rows) })
			})
			return usage, err
		}
		servers = append(servers, limitedServer{name: entry.Name, title: "database " + entry.Name, address: addressOf(entry.URL), remedy: postgresRemedy, read: read})
	}
	return servers
}
