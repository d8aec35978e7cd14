package testsql

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// The pool is small and rotates, so that clients meet each other's session state.
const pgBouncerConfig = `[databases]
* = host=127.0.0.1 port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = trust
auth_file = %s
auth_user = test
admin_users = test
pool_mode = transaction
default_pool_size = 4
server_round_robin = 1
max_client_conn = 500
server_idle_timeout = 2
`

// startPgBouncer puts PgBouncer in transaction mode in front of the server.
func (s *Server) startPgBouncer(port string) error {
	config, users := filepath.Join(s.dir, "pgbouncer.ini"), filepath.Join(s.dir, "users")
	command, err := s.resolve([]string{"pgbouncer", config})
	if err != nil {
		return err
	}
	for file, text := range map[string]string{config: fmt.Sprintf(pgBouncerConfig, s.port, port, users), users: `"test" ""` + "\n"} {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	s.pooler, err = s.programs.Start(command...)
	if err != nil {
		return err
	}
	s.port = port
	db, err := s.Open(s.url("postgres"))
	if err != nil {
		return err
	}
	defer db.Close()
	return s.programs.Await(s.pooler, "pgbouncer", db.Pool.PingContext)
}

// LimitPool gives a server of the kind PgBouncer one connection for each database and user, which stays open when idle.
func (s *Server) LimitPool(t testing.TB) {
	t.Helper()
	admin, err := pgconn.Connect(t.Context(), s.url("pgbouncer"))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close(t.Context())
	for _, setting := range []string{"default_pool_size = 1", "server_idle_timeout = 0"} {
		err = admin.Exec(t.Context(), "SET "+setting).Close()
		if err != nil {
			t.Fatal(err)
		}
	}
}
