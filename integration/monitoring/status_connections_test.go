package monitoring

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goconsumer/consumer/integration/internal/e2e"
	"github.com/goconsumer/consumer/internal/pgsql"
	"github.com/goconsumer/consumer/internal/testenv"
	"github.com/goconsumer/consumer/internal/testenv/testredis"
	"github.com/goconsumer/consumer/internal/testenv/testsql"
)

// occupy opens connections of another application, or as many as the server allows.
func occupy(t *testing.T, url string, connections int) (release func()) {
	var all []*pgx.Conn
	for range connections {
		conn, err := pgx.Connect(t.Context(), url)
		if pgsql.Code(err) == pgsql.CodeTooManyConnections {
			break
		}
		testenv.Must(t, err)
		all = append(all, conn)
	}
	return func() {
		for _, conn := range all {
			conn.Close(t.Context())
		}
	}
}

func TestStatusWarnsBeforePostgresRunsOutOfConnections(t *testing.T) {
	testenv.Full(t)
	testenv.Transport(t, "postgres")
	t.Parallel()
	b := e2e.NewPostgresOn(t, testsql.Start(t, testsql.Postgres, "-c", "max_connections=43"))
	admin := b.DB
	user, name := admin.NewUser("ALL ON ALL TABLES IN SCHEMA "+admin.Name(), "ALL ON ALL SEQUENCES IN SCHEMA "+admin.Name())
	b.DB = user
	asBroker := withStores(e2e.NewPlay(t, b, "1")).Lab
	asStore := e2e.NewRedisPlay(t, "1")
	asStore.Edit("transports:\n", fmt.Sprintf("state: {transport: pg}\ntransports:\n  pg: {url: %q}\n", user.URL))
	asOutbox := withStores(e2e.NewRedisPlay(t, "1")).Lab
	asOutbox.Append(fmt.Sprintf("databases: {app: {url: %q}}\noutbox: {database: app}\n", user.URL))
	database := admin.Column("SELECT current_database()")[0]

	for _, limit := range []struct {
		change, setting string
		allowed         int
	}{
		{"SELECT 1", "max_connections", 40},
		{"ALTER DATABASE " + database + " CONNECTION LIMIT 30", "LIMIT of database " + database, 30},
		{"ALTER ROLE " + name + " CONNECTION LIMIT 20", "LIMIT of user " + name, 20},
	} {
		admin.Exec(limit.change)
		expectStatus(asBroker, "", 0, "No problems.")
		releaseMost := occupy(t, user.URL, limit.allowed*4/5)
		for _, l := range []*e2e.Lab{asBroker, asStore, asOutbox} {
			expectStatus(l, "", 1, "warning", "connections_low", fmt.Sprintf("%s allows %d", limit.setting, limit.allowed), "consumer holds", "pool_max_conns")
		}
		for _, l := range []*e2e.Lab{asBroker, asStore} {
			// The sessions of the previous command may take a moment to end.
			e2e.Eventually(t, patience, "status names the cause of its refusal", func() bool {
				defer occupy(t, user.URL, limit.allowed)()
				_, stdout, _ := l.Run(e2e.Worker, "status")
				return strings.Contains(stdout, "has no connection left") && strings.Contains(stdout, "raise max_connections")
			})
		}
		releaseMost()
	}
}

func TestStatusWarnsBeforeRedisRunsOutOfConnections(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t, "--maxclients", "200")
	cli := withStores(e2e.NewPlay(t, e2e.NewRedis(server), "1"))
	cli.Work()
	expectStatus(cli.Lab, "", 0, "No problems.")
	for range 160 {
		conn, err := net.Dial("tcp", server.Addr)
		testenv.Must(t, err)
		t.Cleanup(func() { conn.Close() })
	}
	expectStatus(cli.Lab, "", 1, "warning", "connections_low", "maxclients allows 200", "the listed hosts hold", "raise maxclients")
	if _, stdout, _ := cli.Run(e2e.Worker, "doctor"); !strings.Contains(stdout, "maxclients allows 200") {
		t.Errorf("doctor says:\n%s", stdout)
	}
	admin := server.Client()
	for free := range 6 {
		open, err := strconv.Atoi(admin.InfoMap(t.Context(), "clients").Item("Clients", "connected_clients"))
		testenv.Must(t, err)
		testenv.Must(t, admin.ConfigSet(t.Context(), "maxclients", strconv.Itoa(open+free)).Err())
		_, stdout, _ := cli.Run(e2e.Worker, "status")
		if !strings.Contains(stdout, "raise maxclients") || strings.Contains(stdout, "start or unblock") {
			t.Errorf("with %d free connections, status says:\n%s", free, stdout)
		}
	}
	testenv.Must(t, admin.ConfigSet(t.Context(), "maxclients", "100").Err())
	expectStatus(cli.Lab, "", 1, "critical", "has no connection left", "also holds the state store", "raise maxclients")
}

func TestStatusNeitherCountsNorTakesTheLastConnectionsOfRedis(t *testing.T) {
	t.Parallel()
	server := testredis.Start(t, "--maxclients", "100")
	cli := withStores(e2e.NewPlay(t, e2e.NewRedis(server), "1"))
	admin := server.Client()
	number := func(section, name string) int {
		n, err := strconv.Atoi(admin.InfoMap(t.Context(), section).Item(section, name))
		testenv.Must(t, err)
		return n
	}
	open := number("Clients", "connected_clients")
	// statusAt runs status once the application has opened more connections.
	statusAt := func(total int) string {
		for ; open < total; open++ {
			conn, err := net.Dial("tcp", server.Addr)
			testenv.Must(t, err)
			t.Cleanup(func() { conn.Close() })
		}
		_, stdout, _ := cli.Run(e2e.Worker, "status")
		return stdout
	}
	if stdout := statusAt(75); strings.Contains(stdout, "connections_low") {
		t.Errorf("with 75 connections, status says:\n%s", stdout)
	}
	refused := number("Stats", "rejected_connections")
	if stdout := statusAt(94); !strings.Contains(stdout, "connections_low") {
		t.Errorf("with 94 connections, status says:\n%s", stdout)
	}
	if n := number("Stats", "rejected_connections") - refused; n > 0 {
		t.Errorf("the server has refused %d connections", n)
	}
}
